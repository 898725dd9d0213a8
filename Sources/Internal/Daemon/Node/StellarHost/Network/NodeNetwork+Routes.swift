import Logging
import StellarCore
import StellarNet
package import StellarState
import StellarStore

/// The routes to the other nodes' containers.
extension NodeNetwork {
    /// Returns the network status of each node that has a claim, keyed by node name.
    package func statuses() -> [String: NetworkStatus] {
        var statuses: [String: NetworkStatus] = [:]
        for claim in storedClaims { statuses[claim.node] = store.network(of: claim.node) }
        return statuses
    }

    /// The host's IPv4 address. With WireGuard nothing depends on it, so it may change or be missing.
    var address: IPv4Address? {
        guard settings.overlay.isWireGuard else { return settings.address }
        let local = store.addresses(of: settings.node)?.local ?? []
        return local.lazy.compactMap { IPv4Address($0) }.first ?? settings.address ?? .tunnel(of: settings.node)
    }

    /// Publishes this node's IP address in the store, and updates the host's routes to match the status of all nodes.
    func applyRoutes() async throws {
        guard let subnet = move.hostSubnet else { return }
        guard let address else {
            guard storedClaims.contains(where: { $0.node != settings.node }) else { return }
            overlayProblem =
                "node \(settings.node) advertises no IPv4 address, so other nodes cannot reach its containers; "
                + "set one with --advertise-addr"
            return
        }
        let mtu = try await checkLink(address)?.mtu
        let own = NetworkStatus(address: address, mode: settings.overlay, mtu: mtu)
        try await store.update(settings.node, in: Tables.nodeNetwork, to: own)
        let statuses = statuses()
        mismatches = statuses.sorted { $0.key < $1.key }.compactMap { own.mismatch(with: $0.value, of: $0.key) }
        let plan = OverlayPlan(
            settings.overlay,
            subnet: subnet,
            address: address,
            mtu: mtu,
            peers: peers(statuses),
            claimed: storedClaims.filter { $0.node != settings.node }.map(\.subnet)
        )
        guard var plan else { return }
        plan.limitRoutes(to: await pathMTUs?.limits ?? [:])
        try await apply(plan, link: mtu)
        guard !settings.overlay.isWireGuard else { return }
        var paths: [String: PathMTUMonitor.Path] = [:]
        for route in outcome.routes where route.problem == nil {
            guard let gateway = route.destination.gateway else { continue }
            paths[route.node] = .init(address: gateway, nextHop: route.node)
        }
        await pathMTUs?.measure(paths, from: plan.source)
    }

    /// The Ethernet MTU. Containers never get a larger one, because traffic that leaves the cluster crosses links with
    /// this limit.
    private static let ordinaryMTU: UInt32 = 1500

    /// Checks the interface that has the advertised address, and records any link problem. Behind NAT, no interface has
    /// that address.
    func checkLink(_ address: IPv4Address) async throws -> HostLink? {
        let link = try await host.link(at: address)
        switch link {
        case let link? where link.isConnected: linkProblem = nil
        case let link?:
            linkProblem =
                "interface \(link.name), which connects this node to the cluster, has no link; check the cable and "
                + "run: ip link show \(link.name)"
        case nil:
            guard hasHadAddress else { return nil }
            linkProblem =
                "this node no longer has its advertised IP address \(address); restore it, or restart "
                + "the daemon with another --advertise-addr"
        }
        if link != nil { hasHadAddress = true }
        return link
    }

    /// Whether this node knows that it is unreachable, because its link is down or it has lost its advertised address.
    package var isCutOff: Bool {
        get async {
            guard let address else { return false }
            _ = try? await checkLink(address)
            return linkProblem != nil
        }
    }

    private func peers(_ statuses: [String: NetworkStatus]) -> [OverlayPeer] {
        SubnetTable(storedClaims).standing.filter { $0.node != settings.node }.compactMap { claim in
            statuses[claim.node].map {
                OverlayPeer(
                    node: claim.node,
                    subnet: claim.subnet,
                    address: $0.address,
                    mtu: $0.mtu
                )
            }
        }
    }

    /// Runs an overlay operation. An error is reported as a node problem until the next success.
    private func noting<Result>(_ body: () async throws -> Result) async throws -> Result {
        do {
            return try await body()
        } catch let error as StellarError {
            overlayProblem = error.message
            throw error
        }
    }

    /// - Parameter link: The MTU of the interface that leads to the other nodes.
    private func apply(_ plan: OverlayPlan, link: UInt32?) async throws {
        let before = Set(outcome.routes)
        try await noting {
            outcome = try await host.apply(plan)
            appliedPlan = plan
            overlayProblem = nil
            // Without a tunnel, use the link's MTU if it is smaller than Ethernet's.
            let small = link.flatMap { $0 < Self.ordinaryMTU ? $0 : nil }
            try await host.setMTU(outcome.mtu ?? small, isRenewed: outcome.hadTunnel)
        }
        for route in outcome.routes where !before.contains(route) {
            guard let problem = route.problem else { continue }
            logger.error("cannot use a route", metadata: ["to": "\(route.destination)", "reason": "\(problem)"])
        }
    }
}
