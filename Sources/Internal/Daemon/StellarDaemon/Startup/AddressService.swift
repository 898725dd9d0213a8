import ServiceLifecycle
import StellarAPI
import StellarCore
import StellarNet
import StellarPeers
import StellarState
import StellarStore
import StellarSystem

/// Publishes this node's addresses, and lets local clients use the public ones without a login.
struct AddressService: ServiceLifecycle.Service {
    private let context: DaemonContext
    private let store: ReplicatedStore
    private let keeper: AddressKeeper

    /// Writes the node's first record.
    init(_ context: DaemonContext, cluster: ClusterOperations) async {
        let mayBeHidden = context.configuration.overlay == .wireguard
        let isFirst = (context.identity.isFounder || context.configuration.peers.isEmpty) && !cluster.store.hasJoined
        let keeper = AddressKeeper(
            policy: context.configuration.addressPolicy(given: AddressDetection.candidates()),
            cluster: cluster,
            path: "\(context.configuration.dataDirectory)/public-address",
            isInMainGroup: isFirst || !mayBeHidden,
            logger: context.logger("cluster")
        )
        self.context = context
        self.keeper = keeper
        store = cluster.store
        context.warnings.register(.node) { keeper.warnings }
        await keeper.load()
    }

    func run() async throws {
        await cancelWhenGracefulShutdown {
            async let _ = linkSocket()
            await keeper.run(on: AddressWatch.changes())
        }
    }

    private func linkSocket() async {
        guard let api = HostPort(context.configuration.grpcAddress) else { return }
        let socket = context.configuration.socketPath
        defer { SocketLink.setAliases([], of: api.host, port: api.port, to: socket) }
        let controller = context.controller(failure: "cannot link the API's socket", area: "api")
        await controller.run(on: [store.changes(in: Tables.nodeAddresses)]) {
            guard let own = store.addresses(of: context.node.id) else { return }
            let external = own.public.filter { !own.local.contains($0) }
            SocketLink.setAliases(external, of: api.host, port: api.port, to: socket)
        }
    }
}
