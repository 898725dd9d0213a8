import StellarCore

/// A snapshot of the kernel's overlay state. Computes the steps to reach a plan, which ``Overlay`` then performs.
struct OverlayState: Hashable {
    /// The routing protocol number of our routes (`rtm_protocol`). Numbers above 4 belong to daemons; this one is not assigned
    /// (iproute2, etc/iproute2/rt_protos).
    static let origin: UInt8 = 83

    /// The metric of the unreachable routes that back up the tunnel routes. It is the highest possible, so any other
    /// route to the same subnet wins.
    static let closedMetric: UInt32 = .max

    /// All routes of the main table.
    var routes: [Route] = []
    /// The overlay's device.
    var device: Link?

    /// One change of the kernel's state.
    enum Step: Hashable {
        case deleteRoute(Route)
        /// Adds a route, or replaces Stellar's route to the same destination.
        case setRoute(Route, isChange: Bool)
    }

    /// Whether this daemon created the route: it has Stellar's protocol number and this node's gateway as its source.
    /// Another daemon on the host has a different source. The kernel deletes a gateway's routes when its address is
    /// removed.
    func isOurs(_ route: Route, _ plan: OverlayPlan) -> Bool {
        route.origin == Self.origin && route.source == plan.source
    }

    /// Returns the steps in order, and the wanted routes that conflict with a foreign route to all or part of the same
    /// network.
    func steps(to plan: OverlayPlan) -> (steps: [Step], blocked: [(wanted: OverlayPlan.Wanted, by: Route)]) {
        var steps: [Step] = []
        var blocked: [(wanted: OverlayPlan.Wanted, by: Route)] = []
        let wanted = plan.routes.map { wanted in
            Route(
                destination: wanted.destination,
                gateway: wanted.gateway,
                link: wanted.isOnDevice ? device?.index : nil,
                source: plan.source,
                origin: Self.origin,
                isOnLink: wanted.isOnDevice,
                mtu: wanted.mtu
            )
        }
        steps += closingSteps(to: plan)
        let destinations = Set(wanted.map(\.destination))
        for route in routes
        where isOurs(route, plan) && !route.isUnreachable && !destinations.contains(route.destination) {
            steps.append(.deleteRoute(route))
        }
        for (item, route) in zip(plan.routes, wanted) {
            let present = routes.filter { $0.destination == route.destination && $0.metric == route.metric }
            if let ours = present.first(where: { isOurs($0, plan) }) {
                if !Self.isAlike(ours, route) { steps.append(.setRoute(route, isChange: true)) }
            } else if let foreign = present.first {
                blocked.append((item, foreign))
            } else {
                steps.append(.setRoute(route, isChange: false))
            }
            // The longest prefix wins, so a foreign route to part of a node's subnet would take that traffic.
            let foreignPart = routes.first {
                route.destination.contains($0.destination) && $0.destination != route.destination && !isOurs($0, plan)
            }
            if let foreignPart { blocked.append((item, foreignPart)) }
        }
        return (steps, blocked)
    }

    /// Returns the steps that add unreachable routes. They run first, so that traffic never leaks to the default route.
    ///
    /// A subnet that a node gave up stays closed, because containers may still send to its former addresses.
    func closingSteps(to plan: OverlayPlan) -> [Step] {
        let present = routes.filter { $0.isUnreachable && isOurs($0, plan) }
        guard case .wireguard = plan.device else { return present.map(Step.deleteRoute) }
        let missing = plan.closed.filter { subnet in !present.contains { $0.destination == subnet } }
        return missing.map { subnet in
            let route = Route(
                destination: subnet,
                source: plan.source,
                origin: Self.origin,
                metric: Self.closedMetric,
                isUnreachable: true
            )
            return .setRoute(route, isChange: false)
        }
    }

    /// Whether two routes match. A wanted route without an interface matches any, because the kernel fills it in.
    private static func isAlike(_ present: Route, _ wanted: Route) -> Bool {
        present.gateway == wanted.gateway && (wanted.link == nil || present.link == wanted.link)
            && present.source == wanted.source && present.mtu == wanted.mtu
    }
}
