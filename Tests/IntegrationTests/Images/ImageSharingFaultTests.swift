import FoundationEssentials
import Glibc
import StellarAPI
import StellarRPC
import StellarTestKit
import SwiftProtobuf
import Testing

@Suite(.tags(.full), .requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(15)))
struct ImageSharingFaultTests {
    private static let size = 8_000_000

    /// The bytes that the registry's host has sent.
    private func registryBytes(_ cluster: StellarCluster) async throws -> Int {
        let table = try await ChildProcess.check(
            "nsenter",
            ["--net=/run/netns/\(cluster.hub)", "cat", "/proc/net/dev"]
        )
        let fields = table.split(separator: "\n").first { $0.contains("bridge:") }?.split(separator: " ") ?? []
        return try #require(fields.dropFirst(9).first.flatMap { Int($0) })
    }

    @Test func nodesFetchFromEachOtherAndSurviveBadPeers() async throws {
        try await StellarCluster.with(3, containerd: .each) { cluster in
            try await cluster.form()
            let nodes = cluster.nodes
            let registry = try #require(cluster.registry)
            func publish(_ name: String) async throws -> (name: String, layer: String) {
                let image = try await cluster.randomImage(name, bytes: Self.size)
                return (try await image.push(to: registry, name), image.layers[1])
            }
            func deploy(_ image: String, on targets: [StellarCluster.Node]) async throws {
                let result = try await targets[0].deployIdle("app", image: image, on: targets)
                try #require(result.status == 0, "\(result)")
                try await expectEqual(nodes[0].sctl("exec", "app", "--", "stat", "-c", "%s", "/data"), "\(Self.size)\n")
            }

            let shared = try await publish("shared")
            let before = try await registryBytes(cluster)
            try await deploy(shared.name, on: nodes)
            // Three separate pulls would take 30 MB.
            try await expectValue(registryBytes(cluster) - before) { (Self.size..<2 * Self.size).contains($0) }

            let wrong = try await publish("wrong")
            try await nodes[0].sctl("images", "pull", wrong.name)
            let damage = "printf wrong | dd of=\(nodes[0].path(ofBlob: wrong.layer)) bs=1 seek=5000 conv=notrunc"
            try await ChildProcess.check("sh", ["-ec", damage])
            try await deploy(wrong.name, on: [nodes[1]])

            // containerd blocks when it opens the pipe, so the node says that it has the layer and then sends nothing.
            let stalled = try await publish("stalled")
            try await nodes[0].sctl("images", "pull", stalled.name)
            let blob = nodes[0].path(ofBlob: stalled.layer)
            try #require(unlink(blob) == 0 && mkfifo(blob, 0o600) == 0)
            try await deploy(stalled.name, on: [nodes[1]])
            close(open(blob, O_RDWR | O_NONBLOCK))

            let cached = try await publish("cached")
            try await nodes[1].sctl("images", "pull", cached.name)
            try await ChildProcess.check("ip", ["-n", cluster.hub, "address", "flush", "dev", "bridge"])
            try await deploy(cached.name, on: [nodes[2]])
        }
    }

    @Test func pruneRemovesOnlyUnusedImages() async throws {
        try await StellarCluster.with(2, containerd: .each) { cluster in
            try await cluster.form()
            let node = cluster.nodes[0]
            let registry = try #require(cluster.registry)
            let archive = "\(cluster.directory)/foreign.tar"
            try await cluster.randomImage("foreign", bytes: 1000).writeArchive(archive)
            _ = try await node.ctr("images", "import", "--index-name", "example.com/foreign:1", archive)
            var versions: [String] = []
            for version in 1...5 {
                let image = try await cluster.randomImage("v\(version)", bytes: 1_000_000)
                versions.append(try await image.push(to: registry, "shop", tag: "\(version)"))
            }

            // Prune without a pause during pulls, rollouts and a rollback.
            let pruning = Task { while !Task.isCancelled { try await cluster.nodes[1].sctl("images", "prune") } }
            defer { pruning.cancel() }
            for version in versions {
                let result = try await node.deployIdle("shop", image: version, on: cluster.nodes)
                try #require(result.status == 0, "\(result)")
            }
            // The version that a rollback returns to cannot be removed.
            try await expectValue(node.run("images", "rm", versions[3]).errors) { $0.contains("is used by shop") }
            try await node.sctl("rollback", "shop", "1")
            pruning.cancel()
            _ = await pruning.result
            let used = try await node.images().filter { $0.apps == ["shop"] && $0.nodes.count == 2 }
            #expect(used.map(\.name) == versions)
            try await expectValue(node.run("images", "rm", versions[0]).errors) { $0.contains("is used by shop") }

            try await node.sctl("rm", "shop")
            try await eventually("three versions are left as a cache", within: .seconds(300), every: .milliseconds(500))
            {
                try await node.images().count { $0.name.contains("/shop:") } == 3
            }
            try await node.sctl("images", "rm", versions[4])
            try await expectValue(node.sctl("images", "prune", "--dry-run")) { $0.hasSuffix("Would remove 2 images\n") }
            try await expectValue(node.sctl("images", "prune")) { $0.hasSuffix("Removed 2 images\n") }
            try await expectEqual(node.images().map(\.name), ["example.com/foreign:1"])
            try await expectEqual(cluster.nodes[1].ctr("content", "ls", "-q"), "")
        }
    }

    @Test func pruneKeepsTheOnlyCopyOfAnImageUnlessConfirmed() async throws {
        try await StellarCluster.with(1, containerd: .each) { cluster in
            let node = cluster.nodes[0]
            try await node.shiftClock(by: .zero)
            try await cluster.form()
            let image = try await cluster.randomImage("mine", bytes: 1000)
            try await node.sctl("images", "push", image.layout.directory, "--name", "mine:1")
            try await node.shiftClock(by: .seconds(2 * 3600))

            try await node.refuses("images", "prune", saying: "add --yes")
            let refusal = await failure {
                try await APIClient.connected(to: StellarEndpoint(node.socket)) {
                    _ = try await $0.images.prune(.with { $0.acceptedOnlyCopies = ["sha256:other"] })
                }
            }
            #expect((refusal as? RPCError)?.code == .failedPrecondition, "\(String(describing: refusal))")
            try await expectEqual(node.images().map(\.nodes), [[node.name]])

            try await expectValue(node.sctl("images", "prune", "--yes")) { $0.hasSuffix("Removed 1 image\n") }
            try await expectEmpty(node.images())
        }
    }

    @Test func oneRegistryLoginWorksOnAllNodes() async throws {
        try await TestRegistry.with(authentication: .basic) { registry in
            try await TestHost.with { host in
                let built = try await ImageBuilder.busybox().build(in: "\(host.directory)/image")
                let image = try await built.push(to: registry, "private")
                func logIn(
                    with password: String,
                    as user: String = TestRegistry.user,
                    path: String = ""
                ) async throws -> ChildProcess.Result {
                    let sctl = "\(BuiltProduct.path("sctl")) --addr \(host.address)"
                    let script = "echo \(password) | \(sctl) images login \(registry.host)\(path) -u \(user)"
                    return try await ChildProcess.run("sh", ["-c", script])
                }
                let refusal = try await host.run("images", "pull", image).errors
                #expect(
                    refusal.contains(/node \S+:\s/) && refusal.contains("sctl images login \(registry.host)"),
                    "\(refusal)"
                )
                try await expectValue(logIn(with: "wrong").errors) { $0.contains("rejected the user name or password") }
                try await expectStatus(logIn(with: TestRegistry.password), 0)
                try await host.sctl("images", "pull", image)
                try await expectEqual(host.sctl("images", "list", "--logins", "-o", "name"), registry.host + "\n")
                let search = ["-rlsF", "--devices=skip", TestRegistry.password, host.dataDirectory, host.log]
                try await expectEqual(ChildProcess.run("grep", search).output, "")
                try await expectValue(logIn(with: "other", as: "other").errors) { $0.contains("already logged in") }
                for path in ["/private", "/other"] {
                    try await expectStatus(logIn(with: TestRegistry.password, path: path), 0)
                }
                try await host.sctl("images", "logout", registry.host)
                try await host.sctl("images", "pull", image)
                try await host.sctl("images", "logout", registry.host + "/private")
                try await expectValue(host.run("images", "pull", image)) { $0.status != 0 }
            }
        }
    }
}
