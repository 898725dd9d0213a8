// Echoes each DNS query as its own response, to measure the highest rate that dnsperf can reach on this machine.
//
//     names_floor ADDRESS PORT

#define _GNU_SOURCE
#include <arpa/inet.h>
#include <stdlib.h>
#include <sys/socket.h>

enum { batch = 32, bytes = 512, polls = 1000 };

int main(int count, char **words) {
    if (count != 3) return 64;
    struct sockaddr_in own = {.sin_family = AF_INET, .sin_port = htons(atoi(words[2]))}, peers[batch];
    int server = socket(AF_INET, SOCK_DGRAM, 0);
    if (inet_pton(AF_INET, words[1], &own.sin_addr) != 1 || bind(server, (struct sockaddr *)&own, sizeof own)) return 1;
    static unsigned char texts[batch][bytes];
    struct iovec parts[batch];
    struct mmsghdr messages[batch];
    // Busy-poll under load, because waking a sleeping server would slow the client down.
    for (int idle = 0;; idle++) {
        for (int i = 0; i < batch; i++) {
            parts[i] = (struct iovec){texts[i], bytes};
            messages[i].msg_hdr = (struct msghdr){&peers[i], sizeof peers[i], &parts[i], 1};
        }
        int received = recvmmsg(server, messages, batch, idle > polls ? MSG_WAITFORONE : MSG_DONTWAIT, NULL);
        if (received <= 0) continue;
        for (int i = 0; i < received; i++) {
            texts[i][2] |= 0x80;  // QR (RFC 1035, section 4.1.1)
            parts[i].iov_len = messages[i].msg_len;
        }
        sendmmsg(server, messages, received, 0);
        idle = 0;
    }
}
