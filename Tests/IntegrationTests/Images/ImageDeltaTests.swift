import FoundationEssentials
import StellarAPI
import StellarRPC
import StellarRPCProtobuf
import StellarTestKit
import SwiftProtobuf
import Testing

/// A push costs what has changed, and never results in a wrong image.
@Suite(.requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(15)))
struct ImageDeltaTests {
    private struct Pushed: Decodable {
        var digest: String
        var transferred: Int
    }

    private static let size = 3_000_000
    private static let delta = 1...100_000

    /// Builds an image whose file `/data` differs from that of the other versions in its first line.
    private func image(version: Int, in cluster: StellarCluster) async throws -> BuiltImage {
        let script =
            "cd $0; [ -f random ] || head -c \(Self.size) /dev/urandom > random; echo \(version) | cat - random > data"
        try await ChildProcess.check("sh", ["-ec", script, cluster.directory])
        var builder = ImageBuilder(layers: [[.init("data", .copy("\(cluster.directory)/data"))]])
        builder.compression = version == 1 ? .gzip : .none
        return try await builder.build(in: "\(cluster.directory)/version\(version)")
    }

    private func pushed(by script: String, on host: StellarCluster.Node) async throws -> Pushed {
        let result = try await host.asUser(script + " -o json")
        try #require(result.status == 0, "\(script): \(result)")
        #expect(result.errors.contains("rsync failed") == script.contains("hostile/rsync"), "\(script): \(result)")
        return try JSONDecoder().decode(Pushed.self, from: Data(result.output.utf8))
    }

    /// Pushes one image with different manifests, as different versions of sctl do.
    private func checkUnchangedImageKeepsItsDigest(in cluster: StellarCluster) async throws {
        let node = cluster.nodes[0]
        var builder = ImageBuilder(layers: [[.init("data", .copy("/etc/passwd"))]])
        func push(_ directory: String) async throws -> (digest: String, layer: String) {
            let image = try await builder.build(in: "\(cluster.directory)/\(directory)")
            let command = "\(node.client) images push \(image.layout.directory) --name db --app shop"
            return (try await pushed(by: command, on: node).digest, image.layers[0])
        }
        builder.compression = .gzip
        let first = try await push("compressed")
        builder.compression = .none
        let same = try await push("plain")
        #expect(same.layer != first.layer && same.digest == first.digest)

        for node in cluster.nodes { try await node.removeBlob(first.layer) }
        let repaired = try await push("repaired")
        #expect(repaired.digest != first.digest)

        builder.labels = ["version": "2"]
        let relabeled = try await push("relabeled")
        #expect(relabeled.digest != repaired.digest)
    }

    @Test func onlyChangesCrossTheNetwork() async throws {
        try await StellarCluster.with(2, containerd: .each) { cluster in
            try await cluster.form()
            let node = cluster.nodes[0]
            var layer = ""
            func push(_ version: Int, app: String = "shop", after setup: String = "true") async throws -> Int {
                let image = try await image(version: version, in: cluster)
                let command = "\(node.client) images push \(image.layout.directory) --name web:\(version) --app \(app)"
                let result = try await pushed(by: "\(setup); \(command)", on: node)
                layer = image.layers[0]
                for node in cluster.nodes {
                    try await ChildProcess.check("cmp", [image.layout.path(of: layer), node.path(ofBlob: layer)])
                }
                return result.transferred
            }
            func receivedByPeer() async throws -> Int {
                let sum = "NR > 2 && $1 != \"lo:\" {sum += $2} END {printf \"%d\", sum}"
                return try #require(Int(try await cluster.nodes[1].inside("awk", sum, "/proc/net/dev").output))
            }
            try await expectValue(push(1)) { $0 > Self.size }
            let before = try await receivedByPeer()
            for version in 2...3 { try await expectValue(push(version)) { Self.delta.contains($0) } }
            try await expectValue(receivedByPeer() - before) { $0 < Self.size / 3 }

            // A damaged base, a missing one, an rsync like Apple's before and instead of a good one, and another app.
            let damage = "dd if=/dev/zero of=\(node.path(ofBlob: layer)) bs=1M count=1 conv=notrunc"
            try await expectValue(push(4, after: damage)) { (1_000_000..<2_000_000).contains($0) }
            try await expectValue(push(5, after: "rm \(node.path(ofBlob: layer))")) { $0 > Self.size }
            let apple = """
                mkdir -p apple; PATH=$PWD/apple:$PATH
                printf '#!/bin/sh\\n[ $1 = --version ] || exec sleep 600\\necho openrsync: protocol version 29' > apple/rsync
                chmod +x apple/rsync
                """
            try await expectValue(push(6, after: apple)) { Self.delta.contains($0) }
            let alone = "; ln -s /usr/bin/tar apple; PATH=${PATH%%:/usr*}"
            try await expectValue(push(13, after: apple + alone)) { $0 > Self.size }
            try await expectValue(push(7, app: "bank")) { $0 > Self.size }
            let versions = try await APIClient.connected(to: StellarEndpoint(node.socket)) {
                try await $0.images.versions(.with { ($0.name, $0.app) = ("web", "bank") }).versions
            }
            #expect(versions.flatMap(\.layers.keys) == [layer])

            // A sender that substitutes its source. The node rejects the result, and asks for the whole layer.
            func substitute(_ source: String) -> String {
                """
                mkdir -p hostile; PATH=$PWD/hostile:$PATH
                printf '#!/bin/bash\\n[ $# = 1 ] || set -- "${@:1:$#-3}" \(source) node:layer\\nexec /usr/bin/rsync "$@"' > hostile/rsync; chmod +x hostile/rsync
                """
            }
            try await expectValue(push(8, after: substitute(node.path(ofBlob: layer)))) { $0 > Self.size }
            try await expectValue(push(9, after: "truncate -s 50M huge; " + substitute("huge"))) { $0 > Self.size }
            try await expectValue(push(10, after: substitute("/etc/passwd /etc/group"))) { $0 > Self.size }
            try await expectValue(push(11, after: substitute("/etc/passwd"))) { $0 > Self.size }

            // A sender that stalls.
            try await expectValue(push(14, after: substitute("$(sleep 45)"))) { $0 > Self.size }

            // The whole layer is wrong too.
            let hostile = try await image(version: 12, in: cluster)
            let forgery = "cp -f \(node.path(ofBlob: layer)) \(hostile.layout.path(of: hostile.layers[0]))"
            let forged = try await node.asUser(
                "\(forgery); \(node.client) images push \(hostile.layout.directory) --name web:12 --app shop"
            )
            #expect(forged.status != 0 && forged.errors.contains("is corrupt"), "\(forged)")
            try await expectEqual(ChildProcess.check("find", [node.directory, "-path", "*/layers/*"]), "")
            try await checkUnchangedImageKeepsItsDigest(in: cluster)
        }
    }

    /// The link's speed is measured only for a large layer. `Benchmarks/edit.sh` covers a fast link.
    @Test func aLargeLayerGetsADeltaOnASlowLink() async throws {
        try await StellarCluster.with(2, containerd: .each) { cluster in
            let (node, laptop) = (cluster.nodes[0], cluster.nodes[1])
            try await node.start()
            try await laptop.logIn(through: node, apps: "shop")
            try await ChildProcess.check("sh", ["-ec", "head -c 20M /dev/urandom > $0/random", cluster.directory])
            func push(_ version: Int) async throws -> Int {
                let layout = try await image(version: version, in: cluster).layout.directory
                return try await pushed(by: "sctl images push \(layout) --name web --app shop", on: laptop).transferred
            }
            try await expectValue(push(1)) { $0 > 20 << 20 }
            let limit = "tc qdisc add dev eth0 root tbf rate 20mbit burst 32kb latency 100ms"
            try await requireStatus(laptop.inside("sh", "-ec", limit), 0)
            try await expectValue(push(2)) { Self.delta.contains($0) }
        }
    }

    /// containerd shares blobs between its namespaces, such as Stellar's and Docker's.
    @Test func aDigestDoesNotGiveALoginAnotherProgramsLayer() async throws {
        try await StellarCluster.with(2, containerd: .each) { cluster in
            let (node, laptop) = (cluster.nodes[0], cluster.nodes[1])
            try await node.start()
            try await laptop.logIn(through: node, apps: "shop")
            let image = try await image(version: 1, in: cluster)
            let layer = image.layout.path(of: image.layers[0])
            let ctr = "ctr -a \(try #require(node.containerd).address) -n moby"
            try await ChildProcess.check(
                "sh",
                [
                    "-ec",
                    """
                    \(ctr) content ingest --expected-digest \(image.layers[0]) layer < \(layer)
                    cp \(layer) \(layer).real; head -c $(stat -c %s \(layer)) /dev/zero > \(layer).zero
                    mv \(layer).zero \(layer)
                    """,
                ]
            )
            let push = "sctl images push \(image.layout.directory) --name web --app shop"
            let forged = try await laptop.asUser(push)
            #expect(forged.status != 0 && forged.errors.contains("is corrupt"), "\(forged)")
            try await ChildProcess.check("mv", ["\(layer).real", layer])
            try await expectValue(pushed(by: push, on: laptop).transferred) { $0 > Self.size }
        }
    }

    @Test(
        .tags(.needsNewest),
        .requires(.buildah, .podman),
        .enabled(if: NewestPrograms.directory != nil, "needs STELLAR_NEWEST (the test runner sets it)")
    )
    func buildersExportOnlyNewLayers() async throws {
        let programs = try #require(NewestPrograms.directory) + "/usr"
        try await StellarCluster.with(2, containerd: .each) { cluster in
            let (node, laptop) = (cluster.nodes[0], cluster.nodes[1])
            try await node.start()
            try await laptop.logIn(through: node, apps: "shop")
            let project = """
                mkdir site spy .docker; ln -s \(programs)/libexec/docker/cli-plugins .docker/
                printf 'FROM scratch\\nCOPY base /\\nCOPY data /\\nHEALTHCHECK CMD probe\\n' > site/Dockerfile
                printf '[storage]\\ndriver = "vfs"\\ngraphroot = "%s/graph"\\nrunroot = "/run/spy"\\n' ~ > storage.conf
                printf '#!/bin/sh\\necho full >> ~/exports; exec /bin/tar "$@"' > spy/tar; chmod +x spy/tar
                """
            try await requireStatus(laptop.asUser(project), 0)

            func check(_ tool: String, name: String, canSkipLayers: Bool = true) async throws {
                let settings =
                    "export STELLAR_BUILDER=\(tool) DOCKER_HOST=\(laptop.dockerHost) CONTAINERS_STORAGE_CONF=$HOME/storage.conf"
                let once = "\(tool) build -q \(tool == "docker" ? "" : "--layers --format=docker") -t \(name) site >&2"
                // On containerd's store, BuildKit's cache can name a snapshot that is gone: "parent snapshot does not exist".
                let build = name == "containerd" ? "\(once) || { docker builder prune -af >&2; \(once); }" : once
                func push(after change: String, suffix: String = "") async throws -> Pushed {
                    try await pushed(
                        by:
                            "\(settings); : > exports; \(change); PATH=~/spy:$PATH sctl images push \(name)\(suffix) --app shop",
                        on: laptop
                    )
                }
                func document(_ digest: String) throws -> String {
                    try String(contentsOfFile: node.path(ofBlob: digest), encoding: .utf8)
                }
                _ = try await push(
                    after: "for f in base data; do head -c \(Self.size) /dev/urandom > site/$f; done; \(build)"
                )
                let changed = try await push(after: "echo more >> site/data; \(build)")
                #expect(Self.delta.contains(changed.transferred), "\(name)")
                try await expectEqual(laptop.asUser("cat exports").output, canSkipLayers ? "" : "full\n")
                let parts = try document(changed.digest).matches(of: /sha256:\w+/).map { String($0.output) }
                let configuration = try document(parts[0])
                #expect(configuration.contains(#"["CMD-SHELL","probe"]"#), "\(name)")
                try await expectStatus(
                    laptop.asUser("tar -xOf \(node.path(ofBlob: parts[2])) data | cmp - site/data"),
                    0
                )

                let same = try await push(after: "true")
                #expect(same.transferred == 0 && same.digest == changed.digest, "\(name)")
                try await expectEqual(laptop.asUser("cat exports").output, "")
                let rebuild = build.replacing("-t \(name)", with: "-t \(name)-renamed")
                let renamed = try await push(after: "echo more >> site/data; \(rebuild)", suffix: "-renamed")
                #expect(Self.delta.contains(renamed.transferred), "\(name)")
                // The cluster lists a layer that it has lost.
                try await node.removeBlob(parts[1])
                try await expectValue(push(after: "true").transferred) { $0 > Self.size }
            }
            try await check("buildah", name: "buildah")
            try await check("podman", name: "podman")
            try await laptop.withDocker(containerdStore: true) { try await check("docker", name: "containerd") }
            try await requireStatus(
                laptop.asUser("mv docker old; mv docker-run old-run; rm -f docker.pid docker.sock"),
                0
            )
            try await laptop.withDocker { try await check("docker", name: "classic", canSkipLayers: false) }
        }
    }
}
