#pragma once

#include <stddef.h>
#include <stdint.h>

// libFuzzer's entry point for programs that define their own main (llvm.org/docs/LibFuzzer.html, "Using libFuzzer as a
// library").
int LLVMFuzzerRunDriver(int *argc, char ***argv, int (*test)(const uint8_t *data, size_t size));
