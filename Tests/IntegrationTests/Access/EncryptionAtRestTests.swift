import FoundationEssentials
import StellarTestKit
import Testing

/// Searches the data directories of real daemons for an environment value.
@Suite(.tags(.full), .requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(10)))
struct EncryptionAtRestTests {
    private static let marker = "marker-7f3a9c"

    @Test func environmentValuesStayEncryptedAndSurviveRotations() async throws {
        try await StellarCluster.with(2, containerd: .each) { cluster in
            let first = cluster.nodes[0]
            let second = cluster.nodes[1]
            let image = try await cluster.push("busybox", .busybox())
            try await cluster.form()
            try await deploy("before", image: image, on: second)
            let tasks = try await second.ctr("tasks", "ls")
            let oldKeys = try cluster.nodes.map(\.keyFile).map { try String(contentsOfFile: $0, encoding: .utf8) }

            // One node misses a gossip key and a deploy. A full rotation needs that node, so it is refused.
            await second.stop()
            try await eventually("the node has left") {
                try await first.listed().filter { $0.node.status == "alive" }.count == 1
            }
            try await expectValue(first.run("cluster", "rotate")) { $0.status != 0 }
            try await first.sctl("cluster", "rotate", "--gossip-key")
            try await deploy("during", image: image, on: first)
            try await second.start()
            try await cluster.seeEachOther()
            try await first.sctl("cluster", "rotate")
            for (node, oldKey) in zip(cluster.nodes, oldKeys) {
                let keys = try String(contentsOfFile: node.keyFile, encoding: .utf8)
                #expect(keys != oldKey && keys.hasSuffix(oldKey))
                let search = try await node.inside("grep", "-rlaF", "-D", "skip", Self.marker, node.dataDirectory)
                #expect(search.status == 1, "\(search)")
                #expect(!node.logged().contains(Self.marker))
            }

            // With only the old key, the daemon refuses to start. With only the new key, it has everything.
            await second.stop()
            let newKey = try String(contentsOfFile: second.keyFile, encoding: .utf8).prefix { $0 != "\n" }
            try TemporaryDirectory.write(Array(oldKeys[1].utf8), to: second.keyFile)
            try second.launch()
            try await expectEqual(eventually("it exits") { second.daemon?.status }, 1)
            #expect(second.logs("cannot decrypt the database", second.keyFile))
            try TemporaryDirectory.write(Array(newKey.utf8), to: second.keyFile)
            try await second.start()
            try await cluster.seeEachOther()
            try await expectEqual(second.ctr("tasks", "ls"), tasks)
            for app in ["before", "during"] {
                try await expectValue(second.sctl("exec", "\(app).main", "--", "env")) { $0.contains(Self.marker) }
            }
        }
    }

    private func deploy(_ name: String, image: String, on node: StellarCluster.Node) async throws {
        let app = """
            {"name": "\(name)", "services": [{"name": "main", "image": "\(image)", "node": "\(node.name)",
             "stop_grace_period": "1ms", "process": {"args": ["sleep", "1000"], "env": ["SETTING=\(Self.marker)"]}}]}
            """
        try await node.sctl("deploy", "-f", node.file("\(name).json", app))
    }
}

extension StellarCluster.Node {
    fileprivate var keyFile: String { "\(dataDirectory)/stellar.key" }
}
