#pragma once

// The few system calls that Swift cannot make itself: variadic ones, and those that must run on a thread of their own.
// Functions return 0 or a value on success and -errno on failure. No policy, no output.

// Exported for their constants (RTM_*, IFLA_*, IFA_*, RTA_*, NLM_F_*, SOCK_DIAG_*).
#include <linux/if_addr.h>
#include <linux/if_link.h>
#include <linux/neighbour.h>
#include <linux/rtnetlink.h>
#include <linux/sock_diag.h>
#include <linux/veth.h>
// mallopt(3), which the Glibc module leaves out.
#include <malloc.h>
#include <spawn.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/fsuid.h>
#include <sys/syscall.h>
#include <sys/types.h>
// lgetxattr(2), which the Glibc module leaves out.
#include <sys/xattr.h>

// A network namespace belongs to a thread. Each of these does its work on a thread that it starts and joins, so the
// caller's thread never changes its namespace.

/// Makes a new network namespace, brings its loopback interface up and binds the namespace onto the existing file `path`.
int CStellar_netns_create(const char *path);

/// Opens a socket inside the network namespace at `path` and returns its descriptor, which belongs to the caller. A socket
/// stays in the namespace where it was made.
int CStellar_netns_socket(const char *path, int domain, int type, int protocol);

/// Calls a function inside the mount namespace at `path`.
int CStellar_with_mounts(const char *path, void (*call)(void *), void *argument);

/// Makes a user namespace with `map` as its uid_map and gid_map, and a network namespace that it owns, and binds them onto two existing
/// files, in this order. 0 or -errno.
int CStellar_userns_create(const char *user_path, const char *net_path, const char *map);

/// Opens the root of an overlay that no other process sees, and that ends with the descriptor; -errno on failure. Paths in `options`
/// are relative to `directory`.
int CStellar_open_overlay(const char *directory, const char *options);

/// 1 when `path` is a network namespace bound there, 0 when it is another kind of file, -errno when it cannot be read.
int CStellar_netns_probe(const char *path);

/// Binds `path` onto itself and makes the mount shared, so that an unmount under it reaches every mount namespace that
/// holds a copy.
int CStellar_mount_shared(const char *path);

/// Mounts a tmpfs at a directory, unless the directory is already on one.
int CStellar_ensure_tmpfs(const char *path);

/// umount2(path, MNT_DETACH | UMOUNT_NOFOLLOW).
int CStellar_unmount(const char *path);

/// A blocking netlink socket of a family (`NETLINK_ROUTE`, `NETLINK_NETFILTER`) in the caller's namespace: CLOEXEC, address
/// given by the kernel, extended acknowledgements and strict dump checking on where the kernel has them.
int CStellar_netlink_socket(int family);

/// A netlink socket that gets the messages of a multicast group. Messages that do not fit are dropped.
int CStellar_netlink_group(int family, uint32_t group);

/// An rtnetlink socket inside the namespace at `path`.
int CStellar_netlink_socket_in(const char *path);

/// Bounds how long a receive may wait. 0 milliseconds: for ever.
int CStellar_socket_timeout(int fd, uint32_t milliseconds);

/// Sends the whole message to the kernel.
int CStellar_netlink_send(int fd, const void *bytes, size_t count);

/// Receives one datagram. `sender` gets its port id (the kernel is 0). Returns its true length, which is above `capacity`
/// when it was cut.
ssize_t CStellar_netlink_receive(int fd, void *bytes, size_t capacity, uint32_t *sender);

/// A datagram of IPv4, with its other end in host byte order.
typedef struct {
    uint32_t address;
    uint16_t port;
    size_t count;
    uint8_t *bytes;
} CStellar_datagram;

/// The most datagrams of one call.
#define CSTELLAR_DATAGRAMS 64

/// recvmmsg(2), which the Glibc module leaves out: takes up to CSTELLAR_DATAGRAMS, each with at most `capacity` bytes, and
/// returns their number. If `waits` is not 0, it waits for the first one.
int CStellar_receive_datagrams(int fd, CStellar_datagram *datagrams, size_t capacity, int waits);

/// sendmmsg(2) without waiting. Leaves out empty datagrams, and those that the kernel does not take.
void CStellar_send_datagrams(int fd, const CStellar_datagram *datagrams, int count);

/// Of two sockets that share a port (SO_REUSEPORT), the one that was bound second gets all datagrams. `fd` is one of them.
int CStellar_prefer_second_socket(int fd);

/// pipe2(2) with O_CLOEXEC: `ends` gets the one for reading and the one for writing.
int CStellar_pipe(int ends[2]);

/// renameat2(2) with RENAME_EXCHANGE: each of two paths gets what the other one was.
int CStellar_exchange(const char *path, const char *other);

/// syncfs(2): what was written to the file system of a folder is on its disk.
int CStellar_flush(const char *folder);

/// A file in memory holding these bytes, read from its beginning: what a child gets as its standard input without anyone
/// writing to a pipe. Returns its descriptor (CLOEXEC).
int CStellar_memory_file(const void *bytes, size_t count);

/// posix_spawn_file_actions_addclosefrom_np(3), which the Glibc module leaves out: the child gets no descriptor from
/// `lowest` on.
int CStellar_spawn_close_from(posix_spawn_file_actions_t *actions, int lowest);

/// Gives up all capabilities (capabilities(7)) of the calling thread but those whose bits are set, and the right of its
/// programs to gain any (PR_SET_NO_NEW_PRIVS). What it executes, and all threads of that, have no more.
int CStellar_keep_capabilities(uint64_t kept);

/// pidfd_getfd(2), of Linux 5.6: duplicates the descriptor `fd` of another process (CLOEXEC).
int CStellar_copy_descriptor(pid_t process, int fd);

/// The maximum number of descriptors in one message.
#define CSTELLAR_MAX_DESCRIPTORS 32

/// Sends one message with descriptors over a Unix socket (`SCM_RIGHTS` in unix(7)).
int CStellar_send_descriptors(int fd, const void *bytes, size_t length, const int *descriptors, size_t count);

/// Receives such a message (CLOEXEC), and returns its length. `descriptors` must have room for the maximum.
int CStellar_receive_descriptors(int fd, void *bytes, size_t capacity, int *descriptors, size_t *count);

// The numbers of system calls that /proc/PID/syscall shows, which differ between architectures.
static const long CStellar_SYS_NANOSLEEP = SYS_nanosleep;
static const long CStellar_SYS_CLOCK_NANOSLEEP = SYS_clock_nanosleep;

/// Opens a name in a directory with O_PATH, which neither follows a link nor opens a device (CLOEXEC).
int CStellar_open_handle(int directory, const char *name);

/// Makes `target` share the blocks of `source` (ioctl_ficlone(2)).
int CStellar_clone_file(int source, int target);

/// The first offset from `start` on at which either file has data instead of a hole; at most `end`.
off_t CStellar_next_data(int one, int other, off_t start, off_t end);

/// Makes a range of `target` equal to that of `source`. Writes only the blocks that differ.
int CStellar_update_range(int source, int target, off_t start, off_t end);

/// Gives `target` exactly the extended attributes of `source`, which include ACLs. Follows links.
int CStellar_copy_xattrs(const char *source, const char *target);

/// Returns a fanotify(7) descriptor (CLOEXEC), which becomes readable when a watched file is read.
int CStellar_read_watcher(void);
/// Watches the files directly in the subdirectory `name`.
int CStellar_watch_reads(int watcher, int directory, const char *name);
/// Exempts one file.
int CStellar_ignore_reads(int watcher, int directory, const char *name);
