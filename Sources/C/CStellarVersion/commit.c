#include "CStellarVersion.h"

// Package.swift defines STELLAR_COMMIT from the environment variable of the same name.
const char *stellar_commit(void) { return STELLAR_COMMIT; }
