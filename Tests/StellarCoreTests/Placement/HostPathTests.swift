import StellarCore
import StellarTestKit
import Testing

@Suite struct HostPathTests {
    private var input = PlacementInput(nodes: ["n1", "n2", "n3"].map { Node(id: $0) })
    private let used = [HostPathUse(path: "/srv/a", nodes: ["n3"], isWritten: true)]

    /// Each path may end in `:ro`.
    private func service(_ name: String, _ paths: String..., node: String? = nil, replicas: Int = 1) -> Service {
        var service = Service(name: name, image: "i")
        service.node = node
        service.replicas = replicas
        service.mounts = paths.map { path in
            let parts = path.split(separator: ":").map(String.init)
            var mount = Mount(source: parts[0], destination: "/host" + parts[0], options: Array(parts.dropFirst()))
            mount.createsSource = true
            return mount
        }
        return service
    }

    private func nodes(_ services: Service..., from nodeOfFirst: String? = nil) throws -> [String] {
        let app = App(name: "app", services: services)
        var previous = Assignment()
        previous[app.replicaIDs[0]] = nodeOfFirst
        return try Placement.assign(app, to: input, keeping: previous).entries.map(\.node)
    }

    private func failure(_ services: Service...) -> String {
        do { _ = try Placement.assign(App(name: "app", services: services), to: input) } catch {
            return error.description
        }
        return ""
    }

    @Test func overlappingPathsWithAWriterShareANode() throws {
        for path in ["/srv/a/", "/srv/a:ro", "/srv:ro", "/srv/a/b"] {
            try expectEqual(nodes(service("a", path), service("b", "/srv/a", node: "n2"), from: "n1"), ["n2", "n2"])
        }
        try expectEqual(nodes(service("a", "/a"), service("b", "/b"), service("c", "/a", "/b")), ["n1", "n1", "n1"])
        try expectEqual(nodes(service("a", "/a", replicas: 2)), ["n1", "n1"])
    }

    @Test func otherServicesMayRunApart() throws {
        for (first, second) in [("/a", "/ab"), ("/a:ro", "/a:ro"), ("/a", "/:ro"), ("/dev/dri", "/dev/dri")] {
            try expectEqual(nodes(service("a", first), service("b", second, node: "n2"), from: "n1"), ["n1", "n2"])
        }
        try expectEqual(nodes(service("a", "/a", node: "n3"), service("b", "/a", node: "n2")), ["n3", "n2"])
    }

    @Test mutating func prefersFilesAndThenAnEmptyDirectory() throws {
        input.hostPaths.contents = ["n1": [:], "n2": ["/a": false, "/b": false], "n3": ["/a": true]]
        try expectEqual(nodes(service("a", "/a"), service("b", "/b")), ["n3", "n2"])
        try expectEqual(nodes(service("a", "/a:ro", replicas: 2)), ["n3", "n3"])
    }

    @Test mutating func joinsAnotherAppUnlessTheFilesAreElsewhere() throws {
        input.hostPaths.others = used
        try expectEqual(nodes(service("a", "/srv/a/b:ro")), ["n3"])
        input.hostPaths.contents = ["n2": ["/srv/a/b": true], "n3": [:]]
        try expectEqual(nodes(service("a", "/srv/a/b:ro")), ["n2"])
    }

    @Test mutating func needsTheRememberedNodeUntilItIsRemovedOrOverridden() throws {
        input.hostPaths.own = used
        input.hostPaths.contents = ["n1": ["/srv/a": true]]
        try expectEqual(nodes(service("a", "/srv/a")), ["n3"])
        input.unavailable = [input.nodes.removeLast()]
        input.reasons = ["n3": "n3 is dead"]
        #expect(failure(service("a", "/srv/a")).contains("/srv/a is on n3; n3 is dead"))
        try expectEqual(nodes(service("a", "/srv/a", node: "n2")), ["n2"])
        input.unavailable = []
        try expectEqual(nodes(service("a", "/srv/a")), ["n1"])
    }

    @Test mutating func aParentNeedsAllWrittenSubdirectories() throws {
        input.hostPaths.others = used + [HostPathUse(path: "/srv/b", nodes: ["n2"], isWritten: true)]
        #expect(failure(service("a", "/srv:ro")).contains("/srv/a is on n3; /srv/b is on n2"))
        try expectEqual(nodes(service("a", "/srv:ro", node: "n2")), ["n2"])
        let message = failure(service("a", "/srv/a"), service("b", "/srv:ro"))
        #expect(message.contains("/srv/b is on n2 (mounted by b)") && !message.contains("\n"))
    }

    @Test mutating func neverSeparatesAServiceFromItsData() {
        input.hostPaths.own = used
        input.hostPaths.contents = ["n1": ["/b": true]]
        #expect(failure(service("a", "/srv/a", "/b")).contains("/b is on n1; /srv/a is on n3"))
        #expect(
            failure(service("a", "/srv/a"), service("b", "/srv/a", node: "n1")).contains("must share a node with b")
        )
    }
}
