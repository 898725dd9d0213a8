import Logging
import ServiceLifecycle
import StellarAPI
import StellarCore
import StellarHost
import StellarPeers
import StellarRPC
import StellarState
import StellarStore
import StellarSystem
import SwiftProtobuf
import Synchronization

/// Runs the background tasks of access control, such as certificate renewal and gossip key rotation.
struct AccessKeeper: ServiceLifecycle.Service {
    /// How long a new cluster admits hosts of connected private networks without approval, in seconds.
    private static let initialWindow: Int64 = 15 * 60
    /// The period is short because the clock can jump past the certificate's expiry at any time.
    private static let period = Duration.seconds(5)

    var context: DaemonContext
    var parts: AccessParts
    var server: RPCServer
    var tunnels: NodeTunnels?

    func run() async throws {
        await cancelWhenGracefulShutdown {
            await withDiscardingTaskGroup { group in
                group.addTask {
                    await recordFounding()
                    await watchWindow()
                }
                group.addTask { await trustPeer() }
                group.addTask { await keepCertificate() }
                group.addTask { await createRevisionKey() }
                group.addTask {
                    await controller("cannot close connections", interval: nil).run(
                        on: parts.records.revocations(),
                        waitsFirst: true
                    ) {
                        closeRefused(parts.credentials)
                    }
                }
                group.addTask { await keepGossipKeys(parts.gossipKeys) }
            }
        }
    }

    private func controller(_ failure: String, interval: Duration? = Self.period) -> Controller {
        context.controller(failure: failure, interval: interval, area: "access")
    }

    private func recordFounding() async {
        guard parts.identity.isFounder else { return }
        let controller = controller("cannot open the admission window")
        await controller.run {
            let now = context.clock.unixSeconds
            if !parts.identity.hasEarlierState, NearbyHosts.isPrivate(context.configuration.advertiseAddress) {
                try await parts.records.openWindow(.initial, length: Self.initialWindow, now: now)
            }
            try await parts.records.setGossipKeyTime(now)
            controller.stop()
        }
    }

    /// Lists a peer whose key this node's store may lack. The other keys then arrive through that peer.
    private func trustPeer() async {
        let configured = context.configuration.peerCredential
        let admitting = parts.identity.admittingPeer
        guard !configured.isEmpty || admitting != nil else { return }
        let controller = controller("cannot use PeerCredential; remove it from the configuration file")
        await controller.run {
            try await parts.records.addMissedNode(admitting ?? AccessCredential(jsonString: configured))
            parts.identity.forgetAdmittingPeer()
            controller.stop()
        }
    }

    /// Ends the initial admission window, and logs when a window opens and closes.
    private func watchWindow() async {
        let logged = Mutex<String?>(nil)
        let controller = controller("cannot check the admission window", interval: .seconds(60))
        await controller.run(on: parts.records.windowChanges()) {
            try await parts.records.endInitialWindowIfDue()
            let warning = parts.admissions.windowWarning
            if logged.withLock({ exchange(&$0, with: warning) }) != warning {
                parts.gossipKeys.logger.notice("\(warning ?? "the admission window is closed")")
            }
            // An open window closes without a write.
            if warning != nil { controller.wake(after: Self.period) }
        }
    }

    /// Creates the key of revision ids if the cluster has none. A node with peers first waits for their records.
    private func createRevisionKey() async {
        let cluster = parts.gossipKeys.cluster
        let controller = controller("cannot store the key for version ids")
        await controller.run {
            guard RevisionIDs(cluster.store).key == nil else { return controller.stop() }
            let hasPeers = await !cluster.gossip.peers().isEmpty || !context.configuration.peers.isEmpty
            guard parts.identity.isFounder || cluster.store.hasExchanged || !hasPeers else { return }
            try await RevisionIDs.createKey(in: cluster.store)
        }
    }

    /// Renews and publishes this node's certificate, and disconnects clients whose certificates have expired.
    private func keepCertificate() async {
        let identity = parts.identity
        let reportedExpiry = Mutex<Int64?>(nil)
        let renewal = controller("cannot renew this node's certificate")
        await controller("cannot store this node's key").run {
            closeExpired(identity.clock)
            await renewal.attempt { try identity.renewIfDue(now: identity.clock.now, parts.gossipKeys.logger) }
            let expiry = identity.expiry
            guard reportedExpiry.withLock({ $0 }) != expiry else { return }
            try await parts.credentials.reportOwn()
            reportedExpiry.withLock { $0 = expiry }
        }
    }

    private func keepGossipKeys(_ keys: GossipKeys) async {
        let dateCheck = controller("cannot reach the other nodes; check this node's date")
        await controller("cannot rotate the gossip key").run(waitsFirst: true) {
            let tunneled = await tunnels?.nodesWithoutGossip() ?? []
            try await keys.reconcile(tunneled: tunneled, dateCheck: dateCheck)
        }
    }

    /// Ends the calls of clients whose certificates are revoked.
    private func closeRefused(_ credentials: Credentials) {
        server.closeConnections { caller in
            guard let owner = caller.identity, let certificate = caller.certificate else { return false }
            return credentials.records.isRevoked(owner, certificate)
        }
    }

    /// Disconnects clients with expired certificates, so that a shell cannot outlive its login. Nodes are exempt,
    /// because their connections outlast renewals.
    private func closeExpired(_ clock: CertificateClock) {
        let now = clock.now.forLogins
        server.closeConnections { $0.certificate?.expiry ?? now < now && $0.identity?.role != .node }
    }
}
