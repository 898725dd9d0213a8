#if canImport(Glibc)
import Glibc
#else
import Darwin
#endif

/// Whether invariants are checked: always in a debug build, and in a release build if `STELLAR_CHECK_INVARIANTS` is set.
///
/// The tests set that variable, because they run the optimized code that is shipped, from which `assert` is removed.
#if DEBUG
@usableFromInline let checksInvariants = true
#else
@usableFromInline let checksInvariants = getenv("STELLAR_CHECK_INVARIANTS") != nil
#endif

/// Stops the process if invariants are checked and `condition` is false. Otherwise `condition` is not evaluated.
@inlinable
package func invariant(
    _ condition: @autoclosure () -> Bool,
    _ message: @autoclosure () -> String = "an invariant does not hold",
    file: StaticString = #fileID,
    line: UInt = #line
) {
    if checksInvariants, !condition() { fatalError(message(), file: file, line: line) }  // why: only in tests
}

/// Stops the process if invariants are checked. Otherwise it returns, and the caller must recover.
package func invariantFailure(_ message: @autoclosure () -> String, file: StaticString = #fileID, line: UInt = #line) {
    invariant(false, message(), file: file, line: line)
}
