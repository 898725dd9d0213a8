#pragma once

#include <stdio.h>

// macOS has popen(3) and pclose(3), but its headers hide them from Swift.
static inline FILE *CStellar_popen(const char *command, const char *mode) { return popen(command, mode); }
static inline int CStellar_pclose(FILE *stream) { return pclose(stream); }
