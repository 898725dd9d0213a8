import StellarTestKit
import Testing

@testable import StellarCore

@Suite struct ContainerOptionTests {
    private func parse(_ services: String...) throws -> App {
        let objects = zip(["web", "db"], services).map { #"{"name": "\#($0)", "image": "i", \#($1)}"# }
        return try AppFile.parse(#"{"name": "a", "services": [\#(objects.joined(separator: ","))]}"#)
    }

    @Test func containerOnlyPortBecomesEndpoint() throws {
        let ports = #""ports": ["3000", "3000/udp", "3000/tcp", "8080:80", "70-71"]"#
        let app = try parse(ports + #", "endpoints": [{"service": "own", "port": 70}]"#)
        #expect(app.services[0].ports.map(\.description) == ["8080:80"])
        #expect(app.services[0].endpoints.map(\.service) == ["own", "tcp-3000", "udp-3000", "tcp-71"])
        try app.validate()
    }

    @Test func rejectsAliasUsedByAnotherService() throws {
        _ = try parse(#""aliases": ["WEB", "my_app"]"#, #""aliases": ["DB.main"]"#)
        for alias in ["DB", "db.MAIN"] {
            let error = #expect(throws: AppFileErrors.self) {
                try parse(#""aliases": ["\#(alias)"]"#, #""aliases": ["DB.main"]"#)
            }
            #expect(error?.description.contains("is already a name of service") == true)
        }
    }

    @Test(arguments: ["pid", "ipc"])
    func hostNamespacesNeedAdmin(field: String) throws {
        let app = try parse(#""\#(field)": "host""#, #""\#(field)": "private""#)
        #expect(app.services.map { $0.privileges(allowedMounts: []).count } == [1, 0])
        #expect(throws: AppFileErrors.self) { try parse(#""\#(field)": "host", "userns": "auto""#) }
    }

    @Test(arguments: [
        ("/etc/localtime", #""ro""#, 0), ("/usr/share/zoneinfo", #""ro""#, 0), ("/etc/localtime", #""rw""#, 1),
        ("/etc/localtime", #""ro", "rrw""#, 1), ("/etc/localtime", #""rro""#, 1), ("/etc/shadow", #""ro""#, 1),
    ])
    func onlyTheTimeZoneCanBeMountedByAnyone(source: String, options: String, privileges: Int) throws {
        let app = try parse(
            #""mounts": [{"type": "bind", "source": "\#(source)", "destination": "/x", "options": ["rbind", \#(options)]}]"#
        )
        #expect(app.services[0].privileges(allowedMounts: []).count == privileges)
    }

    @Test func sidecarRunsBesideItsOwner() throws {
        let app = try parse(#""network": "service:db""#, #""replicas": 1"#)
        try expectEqual(app.validated(), app)
        #expect(app.services[0].dependsOn == ["db": .started])
        #expect(app.services.map(\.canOverlap) == [false, false])
        #expect(app.servicesSharingNode(with: app.services[1]) == app.services)
    }

    @Test(arguments: [#""network": "host""#, #""network": "service:web""#, #""replicas": 2"#, #""job": {}"#])
    func sidecarNeedsOneReplicaWithItsOwnNetwork(owner: String) {
        let error = #expect(throws: AppFileErrors.self) { try parse(#""network": "service:db""#, owner) }
        #expect(error?.description.contains("cannot use the network of db") == true)
    }

    @Test func theHostNetworkNeedsAdminAndAllowsOneReplicaPerNode() throws {
        let app = try parse(#""network": "host", "replicas": 2"#)
        #expect(app.services[0].privileges(allowedMounts: []) == ["the host network"])
        #expect(!app.services[0].canOverlap)
        var together = Assignment()
        for replica in 0..<2 { together[ContainerID(app: "a", service: "web", replica: replica)] = "n1" }
        let nodes = [Node(id: "n1"), Node(id: "n2")]
        let placed = try Placement.assign(app, to: PlacementInput(nodes: nodes), keeping: together)
        #expect(placed.entries.map(\.node) == ["n1", "n2"])
        #expect(throws: PlacementErrors.self) {
            try Placement.assign(app, to: PlacementInput(nodes: [nodes[0]]), keeping: Assignment())
        }
    }

    @Test(arguments: [
        ("/srv", "ro", true), ("/srv", "rw", true), ("/running", "ro", true), ("/run/app", "rw", true),
        ("/run/dbus", "ro", false), ("/lib/modules", "ro", false), ("/etc/localtime", "rw", false),
    ])
    func bindMountsPinUnlessEveryNodeHasThePath(path: String, option: String, pins: Bool) {
        let service = Service(
            name: "web",
            image: "i",
            mounts: [Mount(source: path, destination: "/x", options: [option])]
        )
        #expect(service.pinningPaths == (pins ? [path] : []))
    }
}
