import StellarAPI
import StellarRPC
import Synchronization

/// Prints the first warning that a daemon attaches to the calls of a command. A command that polls would get it many times.
final class DaemonWarning: Sendable {
    @TaskLocal static var current: DaemonWarning?

    private let console: Console
    private let isPrinted = Atomic(false)

    init(console: Console) { self.console = console }

    func print(from trailers: RPCMetadata) {
        guard let warning = trailers.warning, !isPrinted.exchange(true, ordering: .relaxed) else { return }
        console.warn(warning)
    }
}
