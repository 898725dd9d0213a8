#include "CStellarLinux.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/capability.h>
#include <linux/filter.h>
#include <linux/magic.h>
#include <linux/netlink.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <netinet/in.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/vfs.h>
#include <sys/wait.h>
#include <unistd.h>

// linux/magic.h has it, in kernel headers newer than those some distributions ship.
#ifndef NSFS_MAGIC
#define NSFS_MAGIC 0x6e736673
#endif

// 256 KiB: these threads call a handful of functions, and the default of 8 MiB counts against a container's limits.
static const size_t stack_bytes = 256 * 1024;

struct job {
    int (*body)(struct job *);
    const char *path, *options;
    void (*call)(void *);
    void *argument;
    int domain, type, protocol;
    int result;
};

static void *run(void *argument) {
    struct job *job = argument;
    job->result = job->body(job);
    return NULL;
}

// Runs the job on a thread of its own and waits for it.
static int on_thread(struct job *job) {
    pthread_attr_t attributes;
    pthread_t thread;
    int error = pthread_attr_init(&attributes);
    if (error != 0) return -error;
    error = pthread_attr_setstacksize(&attributes, stack_bytes);
    if (error == 0) error = pthread_create(&thread, &attributes, run, job);
    pthread_attr_destroy(&attributes);
    if (error != 0) return -error;
    pthread_join(thread, NULL);
    return job->result;
}

static int loopback_up(void) {
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0) return -errno;
    struct ifreq request;
    memset(&request, 0, sizeof request);
    memcpy(request.ifr_name, "lo", sizeof "lo");
    int result = 0;
    if (ioctl(fd, SIOCGIFFLAGS, &request) < 0) {
        result = -errno;
    } else {
        request.ifr_flags |= IFF_UP;
        if (ioctl(fd, SIOCSIFFLAGS, &request) < 0) result = -errno;
    }
    close(fd);
    return result;
}

static int create_body(struct job *job) {
    if (unshare(CLONE_NEWNET) < 0) return -errno;
    int result = loopback_up();
    if (result < 0) return result;
    // Not /proc/self/ns/net: that is the main thread's namespace.
    char own[64];
    snprintf(own, sizeof own, "/proc/%ld/task/%ld/ns/net", (long)getpid(), (long)syscall(SYS_gettid));
    if (mount(own, job->path, "none", MS_BIND, NULL) < 0) return -errno;
    return 0;
}

int CStellar_netns_create(const char *path) {
    struct job job = {.body = create_body, .path = path};
    return on_thread(&job);
}

// Holds new namespaces until it is killed, or its parent is gone.
static int hold(void *parent) {
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && getppid() == *(pid_t *)parent) pause();
    _exit(0);
}

static int write_map(pid_t child, const char *name, const char *map) {
    char path[64];
    snprintf(path, sizeof path, "/proc/%ld/%s", (long)child, name);
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    if (fd < 0) return -errno;
    int result = write(fd, map, strlen(map)) < 0 ? -errno : 0;
    close(fd);
    return result;
}

static int bind_namespace(pid_t child, const char *kind, const char *target) {
    char path[64];
    snprintf(path, sizeof path, "/proc/%ld/ns/%s", (long)child, kind);
    return mount(path, target, "none", MS_BIND, NULL) < 0 ? -errno : 0;
}

int CStellar_userns_create(const char *user_path, const char *net_path, const char *map) {
    // A process with threads cannot get a new user namespace (unshare(2)). With shared descriptors the child keeps no pipe open.
    _Alignas(16) char stack[64 * 1024];
    pid_t parent = getpid();
    pid_t child = clone(hold, stack + sizeof stack, CLONE_NEWUSER | CLONE_NEWNET | CLONE_FILES, &parent);
    if (child < 0) return -errno;
    int result = write_map(child, "uid_map", map);
    if (result == 0) result = write_map(child, "gid_map", map);
    if (result == 0) result = bind_namespace(child, "user", user_path);
    if (result == 0) result = bind_namespace(child, "net", net_path);
    kill(child, SIGKILL);
    while (waitpid(child, NULL, __WALL) < 0 && errno == EINTR) {}
    return result;
}

static int enter(const char *path, int kind) {
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return -errno;
    int result = setns(fd, kind) < 0 ? -errno : 0;
    close(fd);
    return result;
}

static int socket_body(struct job *job) {
    int result = enter(job->path, CLONE_NEWNET);
    if (result < 0) return result;
    int fd = socket(job->domain, job->type | SOCK_CLOEXEC, job->protocol);
    return fd < 0 ? -errno : fd;
}

int CStellar_netns_socket(const char *path, int domain, int type, int protocol) {
    struct job job = {.body = socket_body, .path = path, .domain = domain, .type = type, .protocol = protocol};
    return on_thread(&job);
}

static int mounts_body(struct job *job) {
    // Threads share their root directory, and setns(2) changes it.
    if (unshare(CLONE_FS) < 0) return -errno;
    int result = enter(job->path, CLONE_NEWNS);
    if (result == 0) job->call(job->argument);
    return result;
}

int CStellar_with_mounts(const char *path, void (*call)(void *), void *argument) {
    struct job job = {.body = mounts_body, .path = path, .call = call, .argument = argument};
    return on_thread(&job);
}

static int overlay_body(struct job *job) {
    if (unshare(CLONE_NEWNS) < 0 || mount("none", "/", NULL, MS_REC | MS_PRIVATE, NULL) < 0) return -errno;
    if (chdir(job->path) < 0 || mount("overlay", "/sys", "overlay", MS_NODEV, job->options) < 0) return -errno;
    int fd = open("/sys", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return -errno;
    // The namespace can outlive the join of its thread by a moment.
    umount2("/sys", MNT_DETACH);
    return fd;
}

int CStellar_open_overlay(const char *directory, const char *options) {
    // The kernel would cut them off.
    if (strlen(options) >= (size_t)sysconf(_SC_PAGESIZE)) return -E2BIG;
    struct job job = {.body = overlay_body, .path = directory, .options = options};
    return on_thread(&job);
}

int CStellar_netns_probe(const char *path) {
    struct statfs information;
    if (statfs(path, &information) < 0) return -errno;
    return (unsigned long)information.f_type == NSFS_MAGIC ? 1 : 0;
}

int CStellar_mount_shared(const char *path) {
    if (mount(path, path, "none", MS_BIND, NULL) < 0) return -errno;
    if (mount("none", path, NULL, MS_SHARED, NULL) < 0) {
        int error = errno;
        umount2(path, MNT_DETACH);
        return -error;
    }
    return 0;
}

int CStellar_ensure_tmpfs(const char *path) {
    struct statfs status;
    if (statfs(path, &status) < 0) return -errno;
    if (status.f_type == TMPFS_MAGIC) return 0;
    return mount("tmpfs", path, "tmpfs", MS_NOSUID | MS_NODEV | MS_NOEXEC, "mode=0700") < 0 ? -errno : 0;
}

int CStellar_unmount(const char *path) {
    return umount2(path, MNT_DETACH | UMOUNT_NOFOLLOW) < 0 ? -errno : 0;
}

static int netlink_options(int fd) {
    if (fd < 0) return fd;
    int on = 1;
    // Both only sharpen error messages and checks: an older kernel without them still works.
    setsockopt(fd, SOL_NETLINK, NETLINK_EXT_ACK, &on, sizeof on);
    setsockopt(fd, SOL_NETLINK, NETLINK_GET_STRICT_CHK, &on, sizeof on);
    struct sockaddr_nl address = {.nl_family = AF_NETLINK};
    if (bind(fd, (struct sockaddr *)&address, sizeof address) < 0) {
        int error = errno;
        close(fd);
        return -error;
    }
    return fd;
}

int CStellar_netlink_socket(int family) {
    int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, family);
    return fd < 0 ? -errno : netlink_options(fd);
}

int CStellar_netlink_group(int family, uint32_t group) {
    int fd = CStellar_netlink_socket(family);
    if (fd < 0) return fd;
    int on = 1;
    // A reader that is late needs to know only that there was something.
    setsockopt(fd, SOL_NETLINK, NETLINK_NO_ENOBUFS, &on, sizeof on);
    if (setsockopt(fd, SOL_NETLINK, NETLINK_ADD_MEMBERSHIP, &group, sizeof group) < 0) {
        int error = errno;
        close(fd);
        return -error;
    }
    return fd;
}

int CStellar_netlink_socket_in(const char *path) {
    return netlink_options(CStellar_netns_socket(path, AF_NETLINK, SOCK_RAW, NETLINK_ROUTE));
}

int CStellar_socket_timeout(int fd, uint32_t milliseconds) {
    struct timeval limit = {.tv_sec = milliseconds / 1000, .tv_usec = (milliseconds % 1000) * 1000};
    return setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit) < 0 ? -errno : 0;
}

int CStellar_netlink_send(int fd, const void *bytes, size_t count) {
    struct sockaddr_nl kernel = {.nl_family = AF_NETLINK};
    ssize_t sent;
    do {
        sent = sendto(fd, bytes, count, 0, (struct sockaddr *)&kernel, sizeof kernel);
    } while (sent < 0 && errno == EINTR);
    if (sent < 0) return -errno;
    return (size_t)sent == count ? 0 : -EIO;
}

ssize_t CStellar_netlink_receive(int fd, void *bytes, size_t capacity, uint32_t *sender) {
    struct sockaddr_nl from;
    memset(&from, 0, sizeof from);
    struct iovec part = {.iov_base = bytes, .iov_len = capacity};
    struct msghdr message = {.msg_name = &from, .msg_namelen = sizeof from, .msg_iov = &part, .msg_iovlen = 1};
    ssize_t received;
    do {
        received = recvmsg(fd, &message, MSG_TRUNC);
    } while (received < 0 && errno == EINTR);
    if (received < 0) return -errno;
    *sender = from.nl_pid;
    return received;
}

static struct mmsghdr message_of(struct sockaddr_in *end, struct iovec *part) {
    return (struct mmsghdr){.msg_hdr = {.msg_name = end, .msg_namelen = sizeof *end, .msg_iov = part, .msg_iovlen = 1}};
}

int CStellar_receive_datagrams(int fd, CStellar_datagram *datagrams, size_t capacity, int waits) {
    struct sockaddr_in ends[CSTELLAR_DATAGRAMS] = {0};
    struct iovec parts[CSTELLAR_DATAGRAMS];
    struct mmsghdr messages[CSTELLAR_DATAGRAMS];
    for (int i = 0; i < CSTELLAR_DATAGRAMS; i++) {
        parts[i] = (struct iovec){datagrams[i].bytes, capacity};
        messages[i] = message_of(&ends[i], &parts[i]);
    }
    int count = recvmmsg(fd, messages, CSTELLAR_DATAGRAMS, waits ? MSG_WAITFORONE : MSG_DONTWAIT, NULL);
    for (int i = 0; i < count; i++) {
        datagrams[i].address = ntohl(ends[i].sin_addr.s_addr);
        datagrams[i].port = ntohs(ends[i].sin_port);
        datagrams[i].count = messages[i].msg_len;
    }
    return count < 0 ? -errno : count;
}

void CStellar_send_datagrams(int fd, const CStellar_datagram *datagrams, int count) {
    struct sockaddr_in ends[CSTELLAR_DATAGRAMS];
    struct iovec parts[CSTELLAR_DATAGRAMS];
    struct mmsghdr messages[CSTELLAR_DATAGRAMS];
    int used = 0;
    for (int i = 0; i < count && i < CSTELLAR_DATAGRAMS; i++) {
        if (datagrams[i].count == 0) continue;
        ends[used] = (struct sockaddr_in){
            .sin_family = AF_INET, .sin_port = htons(datagrams[i].port), .sin_addr.s_addr = htonl(datagrams[i].address)};
        parts[used] = (struct iovec){datagrams[i].bytes, datagrams[i].count};
        messages[used] = message_of(&ends[used], &parts[used]);
        used++;
    }
    for (int next = 0; next < used;) {
        int sent = sendmmsg(fd, messages + next, used - next, MSG_DONTWAIT | MSG_NOSIGNAL);
        next += sent > 0 ? sent : 1;
    }
}

int CStellar_pipe(int ends[2]) { return pipe2(ends, O_CLOEXEC) == 0 ? 0 : -errno; }

int CStellar_memory_file(const void *bytes, size_t count) {
    int fd = memfd_create("stdin", MFD_CLOEXEC);
    if (fd < 0) return -errno;
    size_t written = 0;
    while (written < count) {
        ssize_t result = pwrite(fd, (const char *)bytes + written, count - written, (off_t)written);
        if (result < 0 && errno == EINTR) continue;
        if (result <= 0) {
            int error = result < 0 ? errno : EIO;
            close(fd);
            return -error;
        }
        written += (size_t)result;
    }
    return fd;
}

int CStellar_exchange(const char *path, const char *other) {
    return syscall(SYS_renameat2, AT_FDCWD, path, AT_FDCWD, other, 2 /* RENAME_EXCHANGE */) < 0 ? -errno : 0;
}

int CStellar_flush(const char *folder) {
    int fd = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return -errno;
    int error = syscall(SYS_syncfs, fd) < 0 ? errno : 0;
    close(fd);
    return -error;
}

int CStellar_spawn_close_from(posix_spawn_file_actions_t *actions, int lowest) {
    return -posix_spawn_file_actions_addclosefrom_np(actions, lowest);
}

int CStellar_keep_capabilities(uint64_t kept) {
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) < 0) return -errno;
    for (int number = 0; number < 64; number++) {
        // Dropping one that is not there needs a capability, too. Beyond the last one of the kernel it is EINVAL.
        if (kept >> number & 1 || prctl(PR_CAPBSET_READ, number, 0, 0, 0) <= 0) continue;
        if (prctl(PR_CAPBSET_DROP, number, 0, 0, 0) < 0) return -errno;
    }
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3, .pid = 0};
    struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3];
    if (syscall(SYS_capget, &header, sets) < 0) return -errno;
    for (int half = 0; half < _LINUX_CAPABILITY_U32S_3; half++) {
        uint32_t mask = (uint32_t)(kept >> (32 * half));
        sets[half].effective &= mask;
        sets[half].permitted &= mask;
        sets[half].inheritable = 0;
    }
    return syscall(SYS_capset, &header, sets) < 0 ? -errno : 0;
}

int CStellar_copy_descriptor(pid_t process, int fd) {
    int handle = (int)syscall(SYS_pidfd_open, process, 0);
    if (handle < 0) return -errno;
    int copy = (int)syscall(SYS_pidfd_getfd, handle, fd, 0);
    int error = errno;
    close(handle);
    return copy < 0 ? -error : copy;
}

union descriptor_list {
    struct cmsghdr header;
    char space[CMSG_SPACE(CSTELLAR_MAX_DESCRIPTORS * sizeof(int))];
};

int CStellar_send_descriptors(int fd, const void *bytes, size_t length, const int *descriptors, size_t count) {
    if (count > CSTELLAR_MAX_DESCRIPTORS) return -EINVAL;
    union descriptor_list list = {.space = {0}};
    struct iovec data = {(void *)bytes, length};
    struct msghdr message = {.msg_iov = &data, .msg_iovlen = 1};
    if (count > 0) {
        list.header.cmsg_level = SOL_SOCKET;
        list.header.cmsg_type = SCM_RIGHTS;
        list.header.cmsg_len = CMSG_LEN(count * sizeof(int));
        memcpy(list.space + CMSG_LEN(0), descriptors, count * sizeof(int));
        message.msg_control = &list;
        message.msg_controllen = CMSG_SPACE(count * sizeof(int));
    }
    return sendmsg(fd, &message, MSG_NOSIGNAL) < 0 ? -errno : 0;
}

int CStellar_receive_descriptors(int fd, void *bytes, size_t capacity, int *descriptors, size_t *count) {
    union descriptor_list list;
    struct iovec data = {bytes, capacity};
    struct msghdr message = {.msg_iov = &data, .msg_iovlen = 1, .msg_control = &list, .msg_controllen = sizeof list};
    *count = 0;
    ssize_t length = recvmsg(fd, &message, MSG_CMSG_CLOEXEC);
    if (length < 0) return -errno;
    if (CMSG_FIRSTHDR(&message) && list.header.cmsg_type == SCM_RIGHTS) {
        *count = (list.header.cmsg_len - CMSG_LEN(0)) / sizeof(int);
        memcpy(descriptors, list.space + CMSG_LEN(0), *count * sizeof(int));
    }
    return (int)length;
}

int CStellar_prefer_second_socket(int fd) {
    // The program returns the index of a socket. The kernel ignores one that the group does not have (socket(7)).
    struct sock_filter second = BPF_STMT(BPF_RET | BPF_K, 1);
    struct sock_fprog program = {1, &second};
    return setsockopt(fd, SOL_SOCKET, SO_ATTACH_REUSEPORT_CBPF, &program, sizeof program) == 0 ? 0 : -errno;
}
