// The options of `make test-asan`. They are linked in, because the daemon starts its subprocesses with an empty environment.
//
// LeakSanitizer needs ptrace, which the daemon forbids itself. The other options report aborts and Swift's traps.
const char *__asan_default_options(void) { return "detect_leaks=0:handle_abort=1:handle_sigill=1"; }
