#pragma once

/// Writes a stack trace to standard error when the process crashes. The process still dies of the original signal.
///
/// Signals that already have a handler, such as that of a sanitizer or of Swift's backtracer in a debug build, are left alone.
void CStellar_report_crashes(void);
