import StellarCore
import StellarTestKit
import Testing

@testable import StellarPlanning

/// Two nodes at home, and a public one in another group.
struct PortExposureTests {
    private let home = ["home-1", "home-2"].map { PortNode(Node(id: $0, address: ""), isPublic: false) }
    private let server = PortNode(Node(id: "vps", address: "", labels: [NodeGroups.label: "public"]), isPublic: true)
    private var all: [PortNode] { home + [server] }

    private func app(
        _ port: String = "8123:80",
        mode: PublishedPort.Mode? = nil,
        isAtHome: Bool = true
    ) throws -> DesiredApp {
        var service = Service(name: "web", image: "a", replicas: 1)
        service.ports = [try PublishedPort.parse(port)]
        service.ports[0].mode = mode
        let name = isAtHome ? "home" : "shop"
        var assignment = Assignment()
        assignment[ContainerID(app: name, service: "web", replica: 0)] = isAtHome ? "home-1" : "vps"
        var desired = DesiredApp(app: App(name: name, services: [service]), assignment: assignment, createdAt: 0)
        desired.group = isAtHome ? NodeGroups.main : "public"
        return desired
    }

    private func opened(_ app: DesiredApp, byAdding node: PortNode) -> [PortChange] {
        PortExposure([app], nodes: home + [node]).opened(since: PortExposure([app], nodes: home))
    }

    @Test func portOpensOnlyWhereItsServiceMayRun() throws {
        let (plain, mesh) = try (app(), app(mode: .mesh))
        #expect(PortTable([plain], nodes: all).entries.map(\.nodes) == [["home-1", "home-2"]])
        #expect(opened(plain, byAdding: server).isEmpty)
        #expect(PortTable([mesh], nodes: all).entries[0].isOpen(on: "vps"))
        #expect(opened(mesh, byAdding: server).map(\.message) == ["Port 8123 of home.web becomes public on vps."])
        #expect(opened(mesh, byAdding: server).map(\.wasPrivate) == [true])
        let more = all + [PortNode(Node(id: "vps-2", address: ""), isPublic: true)]
        let again = PortExposure([mesh], nodes: more).opened(since: PortExposure([mesh], nodes: all))
        #expect(again.map(\.nodes) == [["vps-2"]] && again.map(\.wasPrivate) == [false])
    }

    @Test func aDeployListsThePortsThatItCloses() throws {
        let closed = try PortExposure([app()], nodes: all).closed(since: PortExposure([app(mode: .mesh)], nodes: all))
        #expect(closed.map(\.nodes) == [["vps"]])
    }

    @Test func portOpensOnANodeThatJoinsTheGroup() throws {
        let neighbor = PortNode(Node(id: "vps", address: ""), isPublic: true)
        try expectEqual(opened(app(), byAdding: neighbor).map(\.wasPrivate), [true])
    }

    @Test func labelRemovesAGlobalReplicaUnlessItIsTheLast() throws {
        var desired = try app()
        desired.app.services[0].isGlobal = true
        var node = home[0]
        #expect(desired.globalReplicas(leaving: node, for: [home[1]]).isEmpty)
        node.node.labels = server.node.labels
        #expect(desired.globalReplicas(leaving: node, for: [home[1]]).map(\.description) == ["home.web.0"])
        #expect(desired.globalReplicas(leaving: node, for: [server]).isEmpty)
    }

    @Test func findsThePortsThatALostVersionHadClosed() throws {
        let (closed, open) = try (app(), app(mode: .mesh))
        #expect(open.servicesExposed(unlike: closed.app, among: all) == ["home.web"])
        #expect(closed.servicesExposed(unlike: open.app, among: all).isEmpty)
    }

    @Test func portOnOneAddressIsOpenOnlyOnItsNode() throws {
        let nodes = ["10.0.0.1", "10.0.0.2"].map {
            PortNode(Node(id: $0, address: ""), local: [$0], public: [])
        }
        try expectEqual(nodes.listening(at: PublishedPort.parse("10.0.0.2:81:80").place).map(\.id), ["10.0.0.2"])
        try expectEqual(nodes.listening(at: PublishedPort.parse("127.0.0.1:81:80").place).count, 2)
    }

    @Test func noPortClosesOnARemovedNode() throws {
        let new = try app()
        var old = new
        old.assignment[ContainerID(app: "home", service: "web", replica: 0)] = "gone"
        #expect(PortExposure([new], nodes: all).closed(since: PortExposure([old], nodes: all)).isEmpty)
    }

    @Test func portsThatFollowReplicasAreListedBeforeAMove() throws {
        let neighbor = PortNode(Node(id: "vps", address: ""), isPublic: true)
        var desired = try app("53:53/udp", mode: .host)
        let expected = "Port 53/udp of home.web becomes public on vps, whenever a replica runs there."
        #expect(opened(desired, byAdding: neighbor).map(\.message) == [expected])
        let before = PortExposure([desired], nodes: home + [neighbor]).withoutMoves
        var moved = desired
        moved.assignment[ContainerID(app: "home", service: "web", replica: 0)] = "vps"
        let after = PortExposure([moved], nodes: home + [neighbor]).withoutMoves
        #expect(after.opened(since: before).map(\.message) == ["Port 53/udp of home.web becomes public on vps."])
        desired.app.services[0].ports = []
        desired.app.services[0].networkMode = .host
        #expect(opened(desired, byAdding: neighbor).map(\.subject) == [.hostNetwork])
    }

    @Test(arguments: [
        ("0.0.0.0", false, true), ("127.0.0.1", true, false), ("203.0.113.1", false, true),
        ("10.0.0.2", false, false), ("10.0.0.2", true, true),
    ])
    func addressDecidesWhetherAPortIsPublic(address: String, isTranslated: Bool, isPublic: Bool) throws {
        let local = ["10.0.0.2"] + (isTranslated ? [] : ["203.0.113.1"])
        let node = PortNode(Node(id: "vps", address: ""), local: local, public: ["203.0.113.1"])
        try expectEqual(opened(app("\(address):81:80"), byAdding: node).count, isPublic ? 1 : 0)
    }

    @Test func proxyServesHostsThroughEveryPublicNode() throws {
        var desired = try app()
        desired.app.services[0].endpoints = ["a.example.org", "nas.lan"].map {
            Endpoint(service: "web", protocol: .http, host: $0, port: 80)
        }
        #expect(opened(desired, byAdding: server).map(\.subject) == [.host("a.example.org"), .privateHost("nas.lan")])
    }

    @Test func appsConflictOnlyOnTheNodesThatTheyShare() throws {
        let (first, second) = try (app(), app(isAtHome: false))
        #expect(PortTable([first], nodes: all).conflict(with: PortTable([second], nodes: all).entries) == nil)
        #expect(PortTable.taken(by: [first], without: nil, nodes: all).keys.sorted() == ["home-1", "home-2"])
        let table = PortTable([first, try app(mode: .mesh, isAtHome: false)], nodes: all)
        #expect(table.entries.map(\.nodes) == [["home-1", "home-2"], ["vps"]])
        #expect(table.refused.map(\.entry.nodes) == [["home-1", "home-2"]])
    }
}
