import Glibc
import StellarSystem
import Synchronization

/// Restarts the daemon: it shuts down gracefully, and then re-executes itself with the same arguments.
final class Restart: Sendable {
    /// Gives the response to the requesting call time to be sent.
    private static let delay = Duration.milliseconds(200)

    private let isRequested = Mutex(false)

    func request() {
        isRequested.withLock { $0 = true }
        Task {
            try? await Task.sleep(for: Self.delay)
            kill(getpid(), SIGTERM)
        }
    }

    /// Does not return if a restart was requested.
    func runIfRequested() {
        guard isRequested.withLock(\.self) else { return }
        var arguments = CommandLine.arguments.map { strdup($0) as UnsafeMutablePointer<CChar>? } + [nil]
        execv(Disk.ownProgram, &arguments)
    }
}
