import StellarCore
import StellarNet
import Testing

@testable import StellarPlanning
@testable import StellarProxy
@testable import StellarState

/// A replica is a backend only of routes that have at least the restrictions of its own version.
struct ProxyAccessTests {
    private static func http(_ change: (inout Endpoint.HTTP) -> Void) -> Endpoint.HTTP {
        var http = Endpoint.HTTP()
        change(&http)
        return http
    }

    private static func gate(_ name: String) -> Endpoint.HTTP {
        http { $0.forwardAuth = .init(service: name, port: 81, path: "/verify") }
    }

    private static let password = http { $0.users = ["me": "hash"] }
    private static let restrictions = [
        password, gate("login"), http { $0.allowedNetworks = ["10.0.0.0/8"] }, http { $0.directives = ["abort /x"] },
    ]
    private let open = Endpoint.HTTP()

    /// - Parameter endpoints: The settings by URL, such as `a.com/admin`.
    private func service(_ image: String, _ endpoints: [String: Endpoint.HTTP], name: String = "web") -> Service {
        var service = Service(name: name, image: image, replicas: 2)
        service.endpoints = endpoints.sorted { $0.key < $1.key }.map { url, settings in
            var settings = settings
            settings.path = place(url).path
            return Endpoint(service: "http", protocol: .http, host: place(url).host, port: 80, http: settings)
        }
        return service
    }

    private func place(_ url: String) -> ProxyPlace {
        .init(host: String(url.prefix { $0 != "/" }), path: String(url.drop { $0 != "/" }))
    }

    /// The routes while replica 0 runs `old`, and replica 1 runs the first of `new`.
    ///
    /// - Parameters:
    ///   - others: The other services of the old version.
    ///   - isOutdated: Whether the rollout still lists replica 0 as not updated. If not, there is no rollout.
    private func routes(
        from old: Service,
        and others: [Service] = [],
        to new: Service...,
        isOutdated: Bool = true
    ) -> ProxyRoutes {
        let oldID = ContainerID(app: "a", service: old.name, replica: 0)
        var assignment = Assignment()
        assignment[oldID] = "n"
        for service in new { assignment[ContainerID(app: "a", service: service.name, replica: 1)] = "n" }
        var desired = DesiredApp(app: App(name: "a", services: new), assignment: assignment, createdAt: 1)
        let former = App(name: "a", services: [old] + others)
        if isOutdated {
            desired.rollout = Rollout(.updating(.init()), former: [.init(Release(app: former), slots: [oldID])])
        }
        var replicas: [String: [Replica]] = [:]
        for (number, service) in [old, new[0]].enumerated() {
            var status = SlotStatus()
            status.state = .running
            status.address = IPv4Address(172, 16, 0, UInt8(number))
            let hash = SpecificationHash(of: service)
            guard var replica = ReplicaStatus(status, endpoints: service.endpoints, specification: hash).replica else {
                continue
            }
            replica.number = number
            replicas["a.\(service.name)", default: []].append(replica)
        }
        return ProxyRoutes([desired], replicas: replicas)
    }

    private func expect(
        _ routes: ProxyRoutes,
        at url: String = "a.com",
        _ settings: Endpoint.HTTP,
        replicas: [Int] = [0, 1],
        sourceLocation: SourceLocation = #_sourceLocation
    ) {
        var settings = settings
        settings.path = place(url).path
        let route = routes.routes[place(url)]
        let backends = replicas.map { "172.16.0.\($0):80" }
        #expect(route?.options == settings, sourceLocation: sourceLocation)
        #expect(route?.backends.map(\.description) == backends, sourceLocation: sourceLocation)
    }

    private func change(_ old: Endpoint.HTTP, to new: Endpoint.HTTP, host: String = "a.com") -> ProxyRoutes {
        routes(from: service("v1", [host: old]), to: service("v2", [host: new]))
    }

    /// A rollback is a rollout in the other direction.
    @Test(arguments: restrictions) func aRestrictionAppliesWhileEitherVersionHasIt(restriction: Endpoint.HTTP) {
        expect(change(restriction, to: open), restriction)
        expect(change(open, to: restriction), restriction)
        let guarded = service("v1", ["a.com": restriction])
        expect(routes(from: guarded, to: service("v2", ["a.com": open], name: "www")), restriction)
        expect(routes(from: service("v2", ["a.com": open], name: "www"), to: guarded), restriction)
    }

    @Test func changedRestrictionsAreCombined() {
        let old = Self.http { $0.users = ["me": "old", "gone": "old"] }
        let new = Self.http { $0.users = ["me": "new", "guest": "new"] }
        expect(change(old, to: new), Self.http { $0.users = ["me": "new"] })
        let wide = Self.http { $0.allowedNetworks = ["10.0.0.0/8", "::/0"] }
        let narrow = Self.http { $0.allowedNetworks = ["10.1.2.3", "fd00::/8"] }
        expect(change(wide, to: narrow), narrow)
        expect(change(narrow, to: wide), narrow)
        var both = narrow
        both.users = Self.password.users
        expect(change(Self.password, to: narrow), both)
    }

    @Test func aPrivateNameStaysPrivate() {
        let everyone = Self.http { $0.allowedNetworks = ["0.0.0.0/0", "::/0"] }
        let limited = Self.http { $0.allowedNetworks = HTTPAccess.privateNetworks }
        expect(change(open, to: everyone, host: "a.internal"), at: "a.internal", limited)
        expect(change(open, to: open, host: "a.internal"), at: "a.internal", open)
    }

    @Test func oldReplicasKeepTheRouteIfRestrictionsCannotBeCombined() {
        expect(change(Self.gate("old"), to: Self.gate("new")), Self.gate("old"), replicas: [0])
        expect(change(Self.password, to: Self.http { $0.users = ["you": "hash"] }), Self.password, replicas: [0])
    }

    @Test func aChangeOfOnlyTheRestrictionAppliesAtOnce() {
        let guarded = service("v1", ["a.com": Self.password])
        let unguarded = service("v1", ["a.com": open])
        expect(routes(from: guarded, to: unguarded, isOutdated: false), open)
        expect(routes(from: unguarded, to: guarded, isOutdated: false), Self.password)
    }

    @Test func newHostsAndPathsGetTheOldRestrictions() {
        let old = service("v1", ["a.com": Self.password])
        let all = routes(from: old, to: service("v2", ["a.com": Self.password, "a.com/api": open, "b.com": open]))
        for url in ["a.com", "a.com/api", "b.com"] { expect(all, at: url, Self.password) }
        let moved = routes(from: old, to: service("v2", ["b.com": open]))
        expect(moved, at: "b.com", Self.password)
        #expect(moved.routes.count == 1)
    }

    @Test func aDroppedProtectedPathStays() {
        let old = service("v1", ["a.com": open, "a.com/admin": Self.password])
        let all = routes(from: old, to: service("v2", ["a.com": open, "a.com/api": open]))
        expect(all, at: "a.com/admin", Self.password)
        for url in ["a.com", "a.com/api"] { expect(all, at: url, open) }
    }

    @Test func anEndpointOfAnotherServiceStaysProtected() {
        let moved = routes(
            from: service("v1", ["a.com": Self.password]),
            to: service("v2", ["a.com": open], name: "www"),
            service("v2", [:])
        )
        expect(moved, Self.password, replicas: [1])
        // The front end is unchanged, and passes requests on to the old replica.
        let behind = routes(
            from: service("v1", [:], name: "api"),
            and: [service("nginx", ["a.com": Self.password])],
            to: service("nginx", ["a.com": open]),
            service("v2", [:], name: "api")
        )
        expect(behind, Self.password, replicas: [1])
    }

    /// It may be about to stop, or run on a node that has missed the deploy.
    @Test func aReplicaOfAnUnknownVersionNeedsTheSameRestrictions() {
        let old = service("v1", ["a.com": Self.password])
        expect(routes(from: old, to: service("v2", ["a.com": open]), isOutdated: false), open, replicas: [1])
        expect(routes(from: old, to: service("v2", ["a.com": Self.password]), isOutdated: false), Self.password)
        let wider = service("v2", ["a.com": Self.password, "b.com": open])
        expect(routes(from: old, to: wider, isOutdated: false), at: "b.com", open, replicas: [1])
    }
}
