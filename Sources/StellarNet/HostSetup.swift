import StellarCore
import StellarSystem
import Synchronization

/// A network's subnet, and whether the host's bridge and firewall rules have been set up for it.
final class HostSetup: Sendable {
    private struct State {
        var subnet: IPv4Subnet?
        var isPrepared: Bool = false
    }

    /// Held while the host is prepared, and while its firewall rules change.
    let lock: AsyncLock = AsyncLock()
    private let node: String
    private let state: Mutex<State>

    init(_ configuration: ContainerNetworkConfiguration) {
        node = configuration.daemon?.nodeID ?? ""
        state = Mutex(State(subnet: configuration.subnet))
    }

    /// nil while the node has no subnet.
    var subnet: IPv4Subnet? { state.withLock { $0.subnet } }

    /// The subnet, once the host is set up for it.
    var preparedSubnet: IPv4Subnet? { state.withLock { $0.isPrepared ? $0.subnet : nil } }

    func requireSubnet() throws -> IPv4Subnet {
        if let subnet { return subnet }
        throw StellarError(.unavailable, "node \(node) has no subnet yet; try again in a moment")
    }

    func use(_ subnet: IPv4Subnet) {
        state.withLock { if $0.subnet != subnet { $0 = State(subnet: subnet) } }
    }

    /// Has no effect if the subnet has changed in the meantime.
    func markPrepared(for subnet: IPv4Subnet) {
        state.withLock { if $0.subnet == subnet { $0.isPrepared = true } }
    }

    func markUnprepared() { state.withLock { $0.isPrepared = false } }
}
