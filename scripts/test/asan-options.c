// The options of `make test-asan`. They are linked in, because the daemon starts its subprocesses with an empty environment.
// ASAN_OPTIONS overrides them: for example, malloc_context_size=30 shows where memory was allocated and freed.
const char *__asan_default_options(void) {
    return "detect_leaks=0:"                  // LeakSanitizer needs ptrace, which the daemon forbids itself.
           "handle_abort=1:handle_sigill=1:"  // Report Swift's traps too.
           "quarantine_size_mb=4:"            // Some tests limit a process's memory.
           "malloc_context_size=0:detect_stack_use_after_return=0:detect_odr_violation=0";  // These are slow.
}
