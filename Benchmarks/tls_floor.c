// The least that a client certificate costs a new process: OpenSSL's start, the files, and one handshake in memory.
//
//     tls_floor PEM     prints microseconds. PEM has a certificate, its authority and its key.

#include <openssl/ssl.h>
#include <stdlib.h>
#include <time.h>

static long now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec * 1000000 + time.tv_nsec / 1000;
}

int main(int count, char **words) {
    if (count != 2) return 64;
    long start = now();
    // One context for both sides: a server has its own before the client starts.
    SSL_CTX *context = SSL_CTX_new(TLS_method());
    if (!SSL_CTX_use_certificate_file(context, words[1], SSL_FILETYPE_PEM)) return 1;
    if (!SSL_CTX_use_PrivateKey_file(context, words[1], SSL_FILETYPE_PEM)) return 1;
    if (!SSL_CTX_load_verify_file(context, words[1])) return 1;
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
    SSL_CTX_set_mode(context, SSL_MODE_NO_AUTO_CHAIN);
    SSL_CTX_set_num_tickets(context, 0);
    SSL *client = SSL_new(context), *server = SSL_new(context);
    BIO *near, *far;
    BIO_new_bio_pair(&near, 0, &far, 0);
    SSL_set_bio(client, near, near);
    SSL_set_bio(server, far, far);
    // Each side waits once for the other.
    if (SSL_connect(client) >= 0 || SSL_accept(server) >= 0) return 1;
    if (SSL_connect(client) != 1 || SSL_accept(server) != 1) return 1;
    printf("%ld\n", now() - start);
}
