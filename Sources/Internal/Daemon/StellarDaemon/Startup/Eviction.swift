import Glibc
import StellarSystem

/// Stops a node that `sctl node remove` has drained, and keeps it from starting again.
///
/// A removed node that kept serving its API would accept commands that never reach the cluster.
struct Eviction: Sendable {
    var dataDirectory: String

    private var marker: String { "\(dataDirectory)/evicted" }

    /// Records the eviction, and makes the daemon stop its containers and exit.
    func begin() throws {
        try Disk.replace(marker, with: "", isDurable: true)
        kill(getpid(), SIGUSR1)
    }

    func checkCanStart() throws(StartError) {
        guard access(marker, F_OK) == 0 else { return }
        let advice = "to add it again, first move \(dataDirectory) away"
        throw StartError("this node was removed from its cluster; \(advice)", status: .badConfiguration)
    }
}
