import Glibc
import StellarSystem
import Synchronization

/// Lets the daemon stop in order and start again as the same process, with the same arguments.
final class Restart: Sendable {
    /// The response of the call that asked for it is on its way.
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
