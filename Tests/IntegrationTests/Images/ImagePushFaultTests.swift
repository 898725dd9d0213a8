import FoundationEssentials
import StellarAPI
import StellarRPC
import StellarRPCProtobuf
import StellarTestKit
import SwiftProtobuf
import Testing

@Suite(.tags(.full), .requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(15)))
struct ImagePushFaultTests {
    /// Pushes an image, and hangs up when it has sent `limit` bytes.
    ///
    /// - Returns: nil if the push is complete; otherwise the number of bytes sent.
    private func push(_ image: BuiltImage, to node: StellarCluster.Node, cutAfter limit: Int) async throws -> Int? {
        try await APIClient.connected(to: StellarEndpoint(node.socket)) { client in
            try await client.images.push { call in
                var start = ImagesPushRequest()
                start.start.name = "cut:1"
                start.start.mediaType = image.target.mediaType
                start.start.digest = image.target.digest
                start.start.size = Int64(image.target.size)
                try await call.send(start)
                var sent = 0
                for try await response in call.responses where !response.hasResult {
                    var rest = try Data(contentsOf: URL(filePath: image.layout.path(of: response.request.digest)))
                        .dropFirst(Int(response.request.offset))
                    while !rest.isEmpty {
                        guard sent < limit else { return sent }
                        let chunk = rest.prefix(min(limit - sent, ImagesPushRequest.maximumChunk))
                        try await call.send(ImagesPushRequest(id: response.request.id, chunk: chunk))
                        sent += chunk.count
                        rest = rest.dropFirst(chunk.count)
                    }
                }
                return nil
            }
        }
    }

    @Test func pushSurvivesInterruptionsAndNodeLoss() async throws {
        try await StellarCluster.with(3, containerd: .each) { cluster in
            try await cluster.form()
            let first = cluster.nodes[0]
            let image = try await cluster.randomImage("cut", bytes: 12_000_000)
            // Before and within the manifest, within the configuration, and within the layers.
            for limit in [0, 100, image.target.size + 10, 1_000_000, 9_000_000] {
                try await expectEqual(push(image, to: first, cutAfter: limit), limit)
                try await expectEmpty(first.images())
            }
            first.kill()
            try await first.start()
            try await cluster.seeEachOther()
            // A push from the start would need 14 MB.
            try await expectNil(push(image, to: first, cutAfter: 10_000_000))

            try await first.losePower()
            let rest = Array(cluster.nodes.dropFirst())
            try await eventually("two nodes have the image again", within: .seconds(300), every: .milliseconds(500)) {
                try await rest[0].images().map(\.nodes) == [rest.map(\.name)]
            }
            let deployed = try await rest[1].deployIdle("cut", image: "cut:1", on: rest)
            #expect(deployed.status == 0, "\(deployed)")
            try await expectEqual(rest[0].sctl("exec", "cut", "--", "stat", "-c", "%s", "/data"), "12000000\n")
        }
    }

    @Test func failedPushesLeaveNoDataBehind() async throws {
        try await StellarCluster.with(1, containerd: .each) { cluster in
            let node = cluster.nodes[0]
            let content = "\(node.directory)/containerd/root/io.containerd.content.v1.content"
            try await ChildProcess.check(
                "sh",
                ["-ec", "mount -t tmpfs -o size=12m none \(content); mkdir \(content)/ingest"]
            )
            try await cluster.form()
            let good = try await cluster.randomImage("good", bytes: 100_000)
            let layer = good.layout.path(of: good.layers[1]).dropFirst(good.layout.directory.count + 1)
            var foreign = try await ImageBuilder.busybox()
            foreign.plainPlatform = "linux/s390x"
            let cases = [
                ("tar -cf - * | head -c 1000000 > ../bad.tar; cd ..; set -- bad.tar", "may be truncated"),
                ("echo text > ../bad.tar; cd ..; set -- bad.tar", "not an archive"),
                ("echo '{' > index.json", "malformed"),
                ("rm \(layer)", "is incomplete"),
                ("mv \(layer) ../outside; ln -s $PWD/../outside \(layer)", "is incomplete"),
                ("truncate -s 1000 \(layer)", "is corrupt"),
                ("printf wrong | dd of=\(layer) bs=1 seek=5000 conv=notrunc", "is corrupt"),
                (
                    "set -- \(try await foreign.build(in: "\(cluster.directory)/foreign").layout.directory)",
                    "only for linux/s390x"
                ),
                (
                    "set -- \(try await cluster.randomImage("large", bytes: 11_000_000).layout.directory)",
                    "stellar.sock images prune"
                ),
            ]
            for (damage, message) in cases {
                let script = """
                    rm -rf copy; cp -r \(good.layout.directory) copy; cd copy; set -- .; \(damage)
                    \(node.client) images push $1 --name bad:1
                    """
                let result = try await node.asUser(script)
                #expect(result.status != 0 && result.errors.contains(message), "\(damage): \(result)")
            }
            try await expectEmpty(node.images())
            try await expectEqual(node.ctr("leases", "ls", "-q") + node.ctr("content", "ls", "-q"), "")
            try await node.sctl("images", "push", good.layout.directory, "--name", "good:1")
            // This image's base layer is compressed, and unpacks to the snapshot that the first image has made.
            let compressed = try await ImageBuilder.busybox().build(in: "\(cluster.directory)/compressed")
            try #require(compressed.diffIDs[0] == good.diffIDs[0] && compressed.layers[0] != good.layers[0])
            let name = "shop.pushed.stellar/compressed:1"
            try await expectValue(node.sctl("images", "push", compressed.layout.directory, "--name", name)) {
                $0.contains("Pushed compressed:1")
            }
            try await expectValue(node.sctl("images", "list")) { $0.contains(/compressed:1 +pushed for shop/) }
            try await node.sctl("images", "rm", "compressed:1", "--app", "shop")
            try await expectEqual(node.sctl("run", "--rm", "good:1", "--", "stat", "-c", "%s", "/data"), "100000\n")
        }
    }

    @Test func appScopedLoginCannotReadOrReplaceOtherImages() async throws {
        try await StellarCluster.with(2, containerd: .each) { cluster in
            let node = cluster.nodes[0]
            let laptop = cluster.nodes[1]
            try await node.start()
            try await laptop.logIn(through: node, apps: "shop")
            let secret = try await cluster.randomImage("secret", bytes: 1000)
            try await node.sctl("images", "push", secret.layout.directory, "--name", "bank:1", "--app", "bank")
            let own = try await cluster.randomImage("own", bytes: 1000)
            func expectRefusal(_ script: String, saying message: String) async throws {
                let result = try await laptop.asUser(script)
                #expect(result.status != 0 && result.errors.contains(message), "\(script): \(result)")
            }
            let push = "sctl images push \(own.layout.directory) --name bank:1"
            try await expectRefusal(push, saying: "requires the admin role")
            try await expectRefusal(push + " --app bank", saying: "is limited to")
            let stolen = "bank.pushed.stellar/bank:1@\(secret.target.digest)"
            let file = try laptop.file("shop.json", shellApp("shop", stolen, "sleep 1000"))
            try await expectRefusal("sctl deploy -f \(file)", saying: "belongs to app bank")

            // The attacker knows the digests of the other app's image, but not the content of its last layer.
            let layer = secret.layout.path(of: secret.layers[1])
            let forged = "printf wrong | dd of=\(layer) bs=1 seek=1500 conv=notrunc; "
            try await expectRefusal(
                forged + "sctl images push \(secret.layout.directory) --name x --app shop",
                saying: "is corrupt"
            )
            // A configuration that claims the other app's unpacked layers does not get them either.
            let claim = """
                import hashlib, json, os, sys
                os.chdir("\(own.layout.directory)")
                def load(entry): return open("blobs/sha256/" + entry["digest"][7:]).read()
                def store(entry, text):
                    entry.update(digest="sha256:" + hashlib.sha256(text.encode()).hexdigest(), size=len(text))
                    open("blobs/sha256/" + entry["digest"][7:], "w").write(text)
                index = json.load(open("index.json"))
                manifest = json.loads(load(index["manifests"][0]))
                store(manifest["config"], load(manifest["config"]).replace(*sys.argv[1:]))
                store(index["manifests"][0], json.dumps(manifest))
                json.dump(index, open("index.json", "w"))
                """
            try await expectStatus(laptop.asUser(push + " --app shop"), 0)
            try await ChildProcess.check("python3", ["-c", claim, own.diffIDs[1], secret.diffIDs[1]])
            try await expectRefusal(push + " --app shop", saying: "is corrupt")

            // An admin's privileged app does not run what the login has pushed under the name that it uses.
            let privileged = try node.file(
                "shop.json",
                shellApp("shop", "bank:1", "sleep 1000", #", "privileged": true"#)
            )
            try await expectValue(node.run("deploy", "--allow", "privileges", "-f", privileged).errors) {
                $0.contains("was pushed with the deploy role")
            }
            // The same holds when a service of that app starts later, beside a privileged one.
            let later = """
                name: shop
                services:
                  - {name: main, image: "bank:1", replicas: 0}
                  - {name: root, image: "bank:1", replicas: 0, privileged: true}
                """
            try await node.sctl("deploy", "--allow", "privileges", "-f", node.file("shop.yaml", later))
            try await expectValue(node.run("scale", "shop.main", "1").errors) {
                $0.contains("was pushed with the deploy role")
            }
            try await expectEqual(node.images().first { $0.name.hasPrefix("bank.") }?.digest, secret.target.digest)
        }
    }
}
