import Logging
import ServiceLifecycle
import StellarAPI
import StellarCore
import StellarRPC
import StellarState
import StellarStore
import StellarSystem

/// What a node does about access while it runs.
struct AccessKeeper: ServiceLifecycle.Service {
    /// How long a new cluster admits hosts of connected private networks without approval, in seconds.
    private static let initialWindow: Int64 = 15 * 60
    /// A clock can jump past the end of the certificate at any time.
    private static let period = Duration.seconds(5)

    /// nil in an open cluster.
    var parts: AccessParts?
    /// nil in a secured cluster.
    var securing: ClusterSecuring?
    var server: RPCServer

    func run() async throws {
        guard let parts else {
            await cancelWhenGracefulShutdown { await securing?.followOthers() }
            return try await gracefulShutdown()
        }
        await cancelWhenGracefulShutdown {
            await withDiscardingTaskGroup { group in
                group.addTask {
                    await recordFounding(parts)
                    await logWindow(parts)
                }
                group.addTask { await keepCertificate(parts) }
                group.addTask { await createRevisionKey(parts) }
                group.addTask { for await _ in parts.records.changes() { closeRefused(parts.credentials) } }
                group.addTask {
                    while (try? await Task.sleep(for: Self.period)) != nil { closeExpired(parts.identity.clock) }
                }
                group.addTask { await closeOld(after: parts.rotated) }
                group.addTask { await parts.gossipKeys.run() }
            }
        }
    }

    private func recordFounding(_ parts: AccessParts) async {
        while parts.identity.isFounder, !Task.isCancelled {
            let isStored = await parts.work.run("cannot open the admission window") {
                if NearbyHosts.isPrivate(parts.gossipKeys.cluster.own.address) {
                    try await parts.records.openWindow(.initial, length: Self.initialWindow, now: WallClock.now())
                }
                try await parts.records.setGossipKeyTime(WallClock.now())
            }
            if isStored { return }
            try? await Task.sleep(for: Self.period)
        }
    }

    /// Logs when the admission window opens and closes.
    private func logWindow(_ parts: AccessParts) async {
        var logged: String?
        repeat {
            let warning = parts.admissions.windowWarning
            if warning != logged { parts.gossipKeys.logger.notice("\(warning ?? "the admission window is closed")") }
            logged = warning
        } while (try? await Task.sleep(for: Self.period)) != nil
    }

    /// Creates the key of revision ids if the cluster has none. A node with peers first waits for their records.
    private func createRevisionKey(_ parts: AccessParts) async {
        let cluster = parts.gossipKeys.cluster
        repeat {
            guard RevisionIDs(cluster.store).key == nil else { return }
            let hasPeers = await !cluster.gossip.peers().isEmpty
            guard parts.identity.isFounder || cluster.store.hasExchanged || !hasPeers else { continue }
            await parts.work.run("cannot store the key of revision ids") {
                try await RevisionIDs.createKey(in: cluster.store)
            }
        } while (try? await Task.sleep(for: Self.period)) != nil
    }

    private func keepCertificate(_ parts: AccessParts) async {
        let identity = parts.identity
        var reported: Int64?
        repeat {
            await parts.work.run("cannot renew this node's certificate") {
                try identity.renewIfDue(now: identity.clock.now, parts.gossipKeys.logger)
            }
            let expiry = identity.expiry
            guard expiry != reported else { continue }
            if await parts.work.run("cannot store this node's key", parts.credentials.reportOwn) { reported = expiry }
        } while (try? await Task.sleep(for: Self.period)) != nil
    }

    /// The last step still returns to the node that leads the change. That node changes the gossip key a second later.
    private static let stepRest = Duration.seconds(1)
    /// The call that changes the authority still returns on a connection of before.
    private static let rotationRest = Duration.seconds(10)

    /// A certificate is verified when a connection begins. After a change of the authority, clients have to show that they have one
    /// of the new authority.
    private func closeOld(after rotated: Alarm) async {
        while !Task.isCancelled {
            await rotated.wait()
            // From here on, the old authority passes no handshake.
            _ = try? server.reloadCertificates()
            guard (try? await Task.sleep(for: Self.stepRest)) != nil else { return }
            // A false node would fetch the new gossip key. A client without a name may be in the middle of its handshake.
            server.closeConnections { $0.transport == .tcp && $0.identity.map { $0.role == .node } ?? ($0.user == nil) }
            guard (try? await Task.sleep(for: Self.rotationRest)) != nil else { return }
            server.closeConnections { $0.certificate != nil }
        }
    }

    /// Ends the calls of clients whose certificates are revoked.
    private func closeRefused(_ credentials: Credentials) {
        server.closeConnections { caller in
            guard let owner = caller.identity, let certificate = caller.certificate else { return false }
            // Not `refuses`: a rotation unlists the login that started it, and that call must still return.
            return credentials.records.isRevoked(owner, certificate)
        }
    }

    /// A shell must not outlive its login. A node's connection outlives the certificate that it has renewed.
    private func closeExpired(_ clock: CertificateClock) {
        let now = clock.now.median
        server.closeConnections { $0.certificate?.expiry ?? now < now && $0.identity?.role != .node }
    }
}
