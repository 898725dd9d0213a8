import FoundationEssentials
import Glibc
import Synchronization
import SystemPackage
import Testing

/// Shows a fixture's logs if a test fails, before the fixture deletes them.
package enum FailureLogs {
    /// Runs `body`. At its first failed expectation or error, this prints the end of each log. If `STELLAR_TEST_LOGS` names
    /// a directory, it also copies the whole logs there.
    package static func showing<R>(
        _ logs: [String],
        isolation: isolated (any Actor)? = #isolation,
        during body: () async throws -> R
    ) async throws -> R {
        let hasFailed = Atomic(false)
        let showOnce: @Sendable () -> Void = {
            if !hasFailed.exchange(true, ordering: .relaxed) { logs.forEach(show) }
        }
        var outcome = Result<R, any Error>.failure(CancellationError())
        // A failed expectation does not throw. This matcher sees each one, and accepts none as a known issue.
        await withKnownIssue(isIntermittent: true) {
            do {
                outcome = .success(try await body())
            } catch {
                showOnce()
                outcome = .failure(error)
            }
        } matching: { _ in
            showOnce()
            return false
        }
        return try outcome.get()
    }

    /// A whole log; empty if it does not exist.
    static func text(of log: String) -> String {
        String(decoding: FileManager.default.contents(atPath: log) ?? Data(), as: UTF8.self)
    }

    /// The last lines of a log; empty if it does not exist.
    static func tail(of log: String, lines: Int = 60) -> String {
        text(of: log).split(separator: "\n").suffix(lines).map { $0 + "\n" }.joined()
    }

    private static func show(_ log: String) {
        guard access(log, F_OK) == 0 else { return }
        // Swift Testing reports to standard error too, so the log appears beside the failure.
        _ = try? FileDescriptor.standardError.writeAll("--- \(log)\n\(tail(of: log))---\n".utf8)
        guard let directory = getenv("STELLAR_TEST_LOGS").map({ String(cString: $0) }) else { return }
        try? FileManager.default.copyItem(
            atPath: log,
            toPath: "\(directory)/\(log.dropFirst().replacing("/", with: "_"))"
        )
    }
}
