import Glibc
package import StellarCore
import SystemPackage

/// Applies an ``OverlayPlan`` to the kernel: routes, and for WireGuard a device with its peers.
///
/// Changes only what differs from the plan, and never touches routes, devices or entries that other software created.
package struct Overlay: Sendable, Hashable {
    /// The node's bridge, which the device is named after.
    package var bridge: String
    /// The path of this host's WireGuard private key, which is created on demand.
    package var keyPath: String

    package init(bridge: String, keyPath: String = "") {
        self.bridge = bridge
        self.keyPath = keyPath
    }

    /// The name of the WireGuard device: a prefix, and as much of the bridge's name as fits.
    package var wireguardName: String {
        String(decoding: "wg-\(bridge)".utf8.prefix(Link.maximumNameBytes), as: UTF8.self)
    }

    /// The result for one route of a plan.
    package struct RouteStatus: Sendable, Hashable {
        package var destination: IPv4Subnet
        package var gateway: IPv4Address
        /// The node that owns the destination.
        package var node: String
        /// The reason the route is not in effect, or nil if it is.
        package var problem: String?
    }

    /// The result of a plan.
    package struct Outcome: Sendable, Hashable {
        package var routes: [RouteStatus] = []
        /// The MTU between nodes in bytes, or nil if the network interface's own MTU applies.
        package var mtu: UInt32?
        /// Whether the kernel's state differed from the plan.
        package var hasChanged = false
        /// Whether a tunnel of an earlier mode was removed, whose packets had a smaller limit.
        package var hadTunnel = false

        package init() {}
    }

    /// Applies the plan. Failures of individual routes are reported in the outcome.
    ///
    /// - Throws: `StellarError` if the plan as a whole cannot be applied.
    package func apply(_ plan: OverlayPlan) async throws -> Outcome {
        try await RouteSession.open { session in
            if case .wireguard = plan.device {
                let state = OverlayState(routes: try session.routes())
                for step in state.closingSteps(to: plan) { try perform(step, in: &session) }
            }
            return try apply(plan, in: &session)
        }
    }

    /// Returns the interface that has `address`, or nil if no interface has it.
    package static func link(at address: IPv4Address) async throws -> Link? {
        try await RouteSession.open { session in
            guard let place = try session.addresses().first(where: { $0.address == address }) else { return nil }
            return try session.links().first { $0.index == place.link }
        }
    }

    func apply(_ plan: OverlayPlan, in session: inout RouteSession) throws -> Outcome {
        var outcome = Outcome()
        var state = OverlayState()
        (state.device, outcome.mtu, outcome.hasChanged) = try ensureDevice(plan, in: &session)
        outcome.hadTunnel = outcome.hasChanged && state.device == nil
        state.routes = try session.routes()
        let (steps, blocked) = state.steps(to: plan)
        var problems: [IPv4Subnet: String] = [:]
        for (wanted, route) in blocked { problems[wanted.destination] = Self.describe(route, wanted) }
        for step in steps {
            do {
                try perform(step, in: &session)
                outcome.hasChanged = true
            } catch let error as SystemCallError {
                guard case .setRoute(let route, _) = step else { throw error }
                problems[route.destination] = Self.explain(error, route)
            }
        }
        outcome.routes = plan.routes.map { wanted in
            RouteStatus(
                destination: wanted.destination,
                gateway: wanted.gateway,
                node: wanted.node,
                problem: problems[wanted.destination]
            )
        }
        return outcome
    }

    private func perform(_ step: OverlayState.Step, in session: inout RouteSession) throws {
        switch step {
        case .deleteRoute(let route): try session.deleteRoute(route)
        case .setRoute(let route, let isChange): try session.addRoute(route, replacing: isChange)
        }
    }

    // MARK: Messages

    private static func describe(_ route: Route, _ wanted: OverlayPlan.Wanted) -> String {
        let hop = route.gateway.map { "via \($0)" } ?? "directly connected"
        let part = route.destination == wanted.destination ? "" : " part of the subnet,"
        return
            "a conflicting route exists for\(part) \(route.destination) (\(hop), protocol \(route.origin)); remove it "
            + "(ip route del \(route.destination)) unless container traffic should use it"
    }

    private static func explain(_ error: SystemCallError, _ route: Route) -> String {
        guard error.number == ENETUNREACH || error.number == EINVAL || error.number == EHOSTUNREACH,
            let gateway = route.gateway, !route.isOnLink
        else { return error.description }
        return
            "\(gateway) is not on the same link as this host (\(Errno(rawValue: error.number))); "
            + "the overlay `routes` needs all nodes on one link; use `wireguard` instead"
    }
}
