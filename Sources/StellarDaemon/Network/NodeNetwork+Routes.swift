import Logging
import StellarCore
import StellarNet
import StellarState
import StellarStorage
import StellarStore

/// The routes to the other nodes' containers.
extension NodeNetwork {
    /// By node: what it reports of its network, for nodes with a claim.
    func statuses() -> [String: NetworkStatus] {
        var statuses: [String: NetworkStatus] = [:]
        for claim in storedClaims { statuses[claim.node] = store.network(of: claim.node) }
        return statuses
    }

    /// The routes that people added.
    var addedRoutes: [AddedRoute] {
        store.rows(in: Tables.routes).map(\.value)
    }

    /// Reports this host's address in the store, and brings the host's routes to what all nodes report.
    func applyRoutes() async throws {
        guard let subnet = move.hostSubnet else { return }
        guard let address = settings.address else {
            guard storedClaims.contains(where: { $0.node != settings.node }) else { return }
            overlayProblem =
                "node \(settings.node) advertises no IPv4 address, so no node has a route to its containers; "
                + "set one with --advertise-addr"
            return
        }
        let mtu = try await checkLink(address)?.mtu
        var key: WireGuardKey?
        if case .wireguard = settings.overlay { key = try await noting { try await host.overlayKey() } }
        let own = NetworkStatus(address: address, mode: settings.overlay, mtu: mtu, key: key)
        try await store.update(settings.node, in: Tables.nodeNetwork, to: own)
        let statuses = statuses()
        mismatches = statuses.sorted { $0.key < $1.key }.compactMap { own.mismatch(with: $0.value, of: $0.key) }
        let plan = OverlayPlan(
            settings.overlay,
            subnet: subnet,
            address: address,
            mtu: mtu,
            peers: peers(statuses),
            claimed: storedClaims.filter { $0.node != settings.node }.map(\.subnet),
            added: addedRoutes
        )
        if let plan { try await apply(plan, link: mtu) }
    }

    /// Ethernet's. Containers do not get more: what leaves the cluster passes links that carry no more.
    private static let ordinaryMTU: UInt32 = 1500

    /// Looks at the interface with this address, and notes why the other nodes do not reach this host. Behind NAT it never has
    /// the address that they use.
    func checkLink(_ address: IPv4Address) async throws -> HostLink? {
        let link = try await host.link(at: address)
        switch link {
        case let link? where link.isConnected: linkProblem = nil
        case let link?:
            linkProblem =
                "interface \(link.name), at which the other nodes reach this host, has no connection; check its cable and: "
                + "ip link show \(link.name)"
        case nil:
            guard hasHadAddress else { return nil }
            linkProblem =
                "this host no longer has the address \(address), at which the other nodes reach it; restore it, or restart "
                + "the daemon with another --advertise-addr"
        }
        if link != nil { hasHadAddress = true }
        return link
    }

    /// Whether the other nodes do not reach this host, for a reason that it knows.
    var isCutOff: Bool {
        get async {
            guard let address = settings.address else { return false }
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
                    mtu: $0.mtu,
                    tunnel: $0.tunnel
                )
            }
        }
    }

    /// Runs a part of the overlay's work; its error is this node's problem until the next success.
    private func noting<Result>(_ body: () async throws -> Result) async throws -> Result {
        do {
            return try await body()
        } catch let error as NetworkError {
            overlayProblem = error.message
            throw error
        }
    }

    /// - Parameter link: Largest packet of the interface that leads to the other nodes.
    private func apply(_ plan: OverlayPlan, link: UInt32?) async throws {
        let before = Set(outcome.routes)
        try await noting {
            outcome = try await host.apply(plan, after: appliedPlan)
            appliedPlan = plan
            overlayProblem = nil
            // Without a tunnel the link itself is the limit, where it carries less than Ethernet.
            let small = link.flatMap { $0 < Self.ordinaryMTU ? $0 : nil }
            try await host.setMTU(outcome.mtu ?? small, isRenewed: outcome.hadTunnel)
        }
        for route in outcome.routes where !before.contains(route) {
            guard let problem = route.problem else { continue }
            logger.error("route not usable", metadata: ["to": "\(route.destination)", "reason": "\(problem)"])
        }
    }
}
