#pragma once

// The C library for stellar-log. Embedded Swift has no Glibc module.

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

// Swift imports neither variadic functions nor these macros.

static inline int CStellar_open(const char *path, int flags, mode_t mode) { return open(path, flags, mode); }

static inline int CStellar_errno(void) { return errno; }

static inline void CStellar_ignore_signal(int number) { signal(number, SIG_IGN); }
