#include "CStellarLinux.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <linux/limits.h>
#include <string.h>
#include <sys/fanotify.h>
#include <sys/ioctl.h>
#include <sys/xattr.h>
#include <unistd.h>

// Two buffers of this size stay in the processor's cache.
enum { buffer_bytes = 64 * 1024, block_bytes = 4096 };

static int checked(int result) { return result < 0 ? -errno : result; }
static off_t smaller(off_t a, off_t b) { return a < b ? a : b; }

int CStellar_open_handle(int directory, const char *name) {
    return checked(openat(directory, name, O_PATH | O_NOFOLLOW | O_CLOEXEC));
}

int CStellar_clone_file(int source, int target) { return checked(ioctl(target, FICLONE, source)); }

// Bytes past the end of the file read as zeros.
static int read_fully(int fd, char *bytes, off_t count, off_t offset) {
    off_t done = 0;
    while (done < count) {
        ssize_t result = pread(fd, bytes + done, count - done, offset + done);
        if (result == 0) break;
        if (result < 0 && errno != EINTR) return -1;
        if (result > 0) done += result;
    }
    memset(bytes + done, 0, count - done);
    return 0;
}

static off_t next_data(int fd, off_t start, off_t end) {
    off_t found = lseek(fd, start, SEEK_DATA);
    return found >= 0 ? found : errno == ENXIO ? end : start;
}

off_t CStellar_next_data(int one, int other, off_t start, off_t end) {
    return smaller(end, smaller(next_data(one, start, end), next_data(other, start, end)));
}

int CStellar_update_range(int source, int target, off_t start, off_t end) {
    _Alignas(64) char wanted[buffer_bytes], present[buffer_bytes];
    // Never step past `end`, which can be the largest offset.
    for (off_t count; start < end; start += count) {
        count = smaller(buffer_bytes, end - start);
        if (read_fully(source, wanted, count, start) < 0 || read_fully(target, present, count, start) < 0) return -errno;
        for (off_t from = 0; from < count; from += block_bytes) {
            off_t to = from;
            while (to < count && memcmp(wanted + to, present + to, smaller(block_bytes, count - to)) != 0) {
                to = smaller(to + block_bytes, count);
            }
            while (from < to) {
                ssize_t written = pwrite(target, wanted + from, to - from, start + from);
                if (written < 0 && errno != EINTR) return -errno;
                if (written > 0) from += written;
            }
        }
    }
    return 0;
}

int CStellar_copy_xattrs(const char *source, const char *target) {
    char names[XATTR_LIST_MAX], value[XATTR_SIZE_MAX];
    ssize_t length = listxattr(target, names, sizeof names);
    if (length < 0) return errno == ENOTSUP ? 0 : -errno;
    for (char *name = names; name < names + length; name += strlen(name) + 1) {
        // An SELinux label can only be replaced.
        if (removexattr(target, name) < 0 && errno != EACCES && errno != ENODATA) return -errno;
    }
    length = listxattr(source, names, sizeof names);
    if (length < 0) return -errno;
    for (char *name = names; name < names + length; name += strlen(name) + 1) {
        ssize_t size = getxattr(source, name, value, sizeof value);
        if (size < 0 && errno == ENODATA) continue;
        if (size < 0 || setxattr(target, name, value, size, 0) < 0) return -errno;
    }
    return 0;
}

int CStellar_read_watcher(void) {
    int fd = fanotify_init(FAN_CLOEXEC | FAN_UNLIMITED_MARKS, O_RDONLY);
    // In a user namespace, only this form is allowed.
    if (fd < 0 && errno == EPERM) fd = fanotify_init(FAN_CLOEXEC | FAN_REPORT_FID, O_RDONLY);
    return checked(fd);
}

int CStellar_watch_reads(int watcher, int directory, const char *name) {
    return checked(fanotify_mark(watcher, FAN_MARK_ADD, FAN_ACCESS | FAN_EVENT_ON_CHILD, directory, name));
}

int CStellar_ignore_reads(int watcher, int directory, const char *name) {
    unsigned flags = FAN_MARK_ADD | FAN_MARK_DONT_FOLLOW | FAN_MARK_IGNORED_MASK | FAN_MARK_IGNORED_SURV_MODIFY;
    return checked(fanotify_mark(watcher, flags, FAN_ACCESS, directory, name));
}
