#include "CStellarVersion.h"

// A release replaces this definition at link time (`commit_object` in scripts/lib.sh).
__attribute__((weak)) const char *stellar_commit(void) { return ""; }
