import StellarCore
import StellarNet
import StellarTestKit
import Testing

@testable import StellarPlanning
@testable import StellarProxy
@testable import StellarState

@Suite struct ProxyRoutesTests {
    private func app(_ name: String, _ hosts: [String], since: Int64, port: UInt16 = 80) -> DesiredApp {
        var service = Service(name: "web", image: "i")
        service.endpoints = hosts.map { Endpoint(service: "http", protocol: .http, host: $0, port: port) }
        var assignment = Assignment()
        assignment[ContainerID(app: name, service: "web", replica: 0)] = "n"
        return DesiredApp(app: App(name: name, services: [service]), assignment: assignment, createdAt: since)
    }

    @Test func hostNameRoutesToReplicasOfItsService() {
        let replicas = [2, 3].map { Replica(address: IPv4Address(172, 16, 0, $0)) }
        let routes = ProxyRoutes(
            [app("shop", ["Shop.test", "*.shop.test"], since: 1)],
            replicas: ["shop.web": replicas]
        )
        #expect(routes.files.keys.sorted() == ["*.shop.test", "shop.test"])
        #expect(routes.files["shop.test"]?.map(\.description) == ["172.16.0.2:80", "172.16.0.3:80"])
        #expect(ProxyRoutes([app("shop", ["shop.test"], since: 1)]).files["shop.test"] == [])
    }

    /// All nodes reach the same result, regardless of the order in which records arrive.
    @Test func theOlderAppKeepsAHost() {
        let (old, new) = (app("z", ["x.test"], since: 1), app("a", ["x.test", "y.test"], since: 2))
        for apps in [[old, new], [new, old]] {
            let routes = ProxyRoutes(apps)
            #expect(
                routes.routes[.init(host: "x.test")]?.app == "z" && routes.routes[.init(host: "y.test")]?.app == "a"
            )
            #expect(ProxyHosts(apps).refused.map(\.holder) == ["z"])
        }
        #expect(ProxyHosts.holder(of: new.app, among: [old, new])?.app == "z")
        #expect(ProxyHosts.holder(of: old.app, among: [old]) == nil)
        // A rollback could need the host name again.
        var leaving = app("z", [], since: 1)
        leaving.rollout = Rollout(.updating(.init()), former: [.init(old.release)])
        #expect(ProxyHosts.holder(of: new.app, among: [leaving])?.app == "z")
    }

    private func app(_ endpoints: [(host: String, http: Endpoint.HTTP)]) -> DesiredApp {
        var app = app("a", endpoints.map(\.host), since: 1)
        for (index, endpoint) in endpoints.enumerated() { app.app.services[0].endpoints[index].http = endpoint.http }
        return app
    }

    private func http(_ change: (inout Endpoint.HTTP) -> Void) -> Endpoint.HTTP {
        var http = Endpoint.HTTP()
        change(&http)
        return http
    }

    @Test func longPathsComeFirstAndWildcardsLast() {
        let paths = ["", "/api", "/api/v2"].map { path in http { $0.path = path } }
        let limited = http { $0.limits = "1MB" }
        let routes = ProxyRoutes([
            app([("*.x.test", limited)] + paths.map { ("b.test", $0) } + [("a.x.test", .init()), ("c.test", .init())])
        ])
        // A host that the wildcard would take otherwise is in the configuration, too.
        #expect(
            routes.listed.map(\.place.description) == ["a.x.test", "b.test/api/v2", "b.test/api", "b.test", "*.x.test"]
        )
        #expect(routes.files.count == 9)
    }

    /// The host name is reachable only through its configured route, so the password cannot be bypassed.
    @Test func aHostWithAPasswordHasNoFileOfItsOwn() {
        let hidden = http { $0.users = ["a": "hash"] }
        let routes = ProxyRoutes([app([("x.test", hidden)])])
        let place = ProxyPlace(host: "x.test")
        #expect(Array(routes.files.keys) == ["=\(place.key)"])
    }

    @Test func duringARolloutEachReplicaIsDialledAtItsOwnPort() {
        var changing = app("shop", ["shop.test"], since: 1, port: 9090)
        let old = app("shop", ["shop.test"], since: 1, port: 8080)
        changing.rollout = Rollout(.updating(.init()), former: [.init(old.release, slots: Set(old.ids(on: "n")))])
        let replicas = [0, 1].map { Replica(address: IPv4Address(172, 16, 0, 2 + UInt8($0)), number: $0) }
        let targets = ProxyRoutes([changing], replicas: ["shop.web": replicas]).files["shop.test"]
        #expect(targets?.map(\.description) == ["172.16.0.2:8080", "172.16.0.3:9090"])
    }

    @Test func protectedRouteIsNeverServedUnprotected() {
        let guarded = http { $0.directives = ["forward_auth auth:80"] }
        #expect(ProxyRoutes([app([("x.test", guarded)])]).files["x.test"] == nil)
        #expect(
            app([("x.test", .init()), ("x.test", guarded)]).app.placeWithTwoSettings?.host == "x.test"
        )
        #expect(app([("x.test", guarded), ("x.test", guarded)]).app.placeWithTwoSettings == nil)
    }

    @Test func aLoginGateFollowsOnlyItsOwnAppsService() {
        let gate = Endpoint.HTTP.ForwardAuth(service: "login", port: 81, path: "/verify")
        var gated = app([("x.test", http { $0.forwardAuth = gate })])
        let file = ProxyTable.file(ofRoute: ProxyPlace(host: "x.test").key(of: gate))
        let replicas = [Replica(address: IPv4Address(172, 16, 0, 2))]
        var routes = ProxyRoutes([gated], replicas: ["other.login": replicas])
        #expect(routes.files[file] == [])
        #expect(routes.files["x.test"] == nil)
        let files = routes.update(["a.login"]) { $0.contains("a.login") ? ["a.login": replicas] : [:] }
        #expect(files[file]?.map(\.description) == ["172.16.0.2:81"])
        #expect(gated.app.unusableGate == "login")
        gated.app.services.append(Service(name: "login", image: "i"))
        #expect(gated.app.unusableGate == nil)
    }

    @Test func replicaChangeUpdatesOnlyItsRoutes() {
        let apps = (0..<100).map { app("app\($0)", ["h\($0).test"], since: 1) }
        let replicas = ["app7.web": [Replica(address: IPv4Address(172, 16, 0, 2))]]
        var (routes, asked) = (ProxyRoutes(apps), [String]())
        let files = routes.update(["app7.web", "other.db"]) { services in
            asked += services
            return replicas
        }
        #expect(asked == ["app7.web"] && files.count == 2 && files["h7.test"]?.count == 1)
        #expect(routes == ProxyRoutes(apps, replicas: replicas))
    }
}
