import FoundationEssentials
import StellarTestKit
import Testing

/// The recovery from a theft, while the stolen node keeps running at its address and another node is offline.
@Suite(.tags(.full), .requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(10)))
struct StolenNodeTests {
    /// The exit code of sctl for a refused call.
    private static let refused: Int32 = 8

    @Test func theThiefIsLockedOutAndTheOfflineNodeReturnsThroughAnAdmin() async throws {
        try await StellarCluster.with(4, containerd: .shared) { cluster in
            let (home, stolen, offline, laptop) = (
                cluster.nodes[0], cluster.nodes[1], cluster.nodes[2], cluster.nodes[3]
            )
            let nodes = [home, stolen, offline]
            let image = try await cluster.push("busybox", .busybox())
            for node in nodes {
                node.flags = node === home ? [] : ["--peer", home.address]
                try await node.start()
            }
            for node in nodes { try await node.sees(nodes.map { ($0, "alive") }) }
            try await cluster.settle()
            try await home.writeCompose(
                """
                services:
                  till:
                    image: \(image)
                    command: sleep 1d
                    stop_signal: KILL
                    volumes: [data:/data]
                    secrets: [key]
                    x-stellar: {node: \(offline.name)}
                secrets:
                  key: {x-generate: true}
                volumes: {data: {}}
                """
            )
            try await home.inProject("sctl deploy -p shop")
            let read = "cat /run/secrets/key /data/sale"
            let before = try await home.sctl("exec", "shop.till", "--", "sh", "-c", "echo 42 > /data/sale; \(read)")
            try await expectValue(home.sctl("events")) { $0.contains("ran sh in shop.till.0 (by root)") }

            // CI's login tries the stolen node first.
            try await laptop.logIn(through: stolen)
            try await requireStatus(
                laptop.asUser(
                    "sctl ls; sed -i 's/\"last\":\"[^\"]*\"/\"last\":\"\(stolen.address):9000\"/' .config/stellar/addresses/*"
                ),
                0
            )
            let thief = try home.sctlCommand(
                login: await stolen.sctl("access", "grant", "thief", "--role", "admin")
            )
            try await eventually("the thief's login works") { try await laptop.inside(thief + ["ls"]).status == 0 }
            // From the first revocation on, a node accepts only the keys that it knows.
            try await home.sctl("access", "grant", "former", "--role", "view")
            try await home.sctl("access", "revoke", "former")
            try await cluster.settle()
            offline.kill()
            try await home.sees([(offline, "dead")])

            // The thief may have listed a node of their own, which takes no part in the rotation, like the offline one.
            let impostor = try home.sctlCommand(certificateIn: offline.dataDirectory)
            try await expectStatus(laptop.inside(impostor + ["ls"]), 0)
            // It keeps opening ways in until the last moment.
            let attack = "while :; do \"$@\" cluster admission open 1h; \"$@\" cluster token; done"
            let attacker = try BackgroundProcess(
                "nsenter",
                [laptop.wrapper[1], "sh", "-c", attack, "sh"] + impostor,
                log: "\(laptop.directory)/attack"
            )
            defer { attacker.kill() }
            try await eventually("the attack works") { try await !home.sctl("cluster", "admission").contains("closed") }
            let removal = try await home.run("node", "remove", "--gone", "--force", "--rotate", stolen.name)
            try #require(removal.status == 0, "\(removal)")
            try await expectValue(home.sctl("cluster", "admission")) { $0.contains("closed") }
            try await expectEqual(home.sctl("access", "list", "--tokens", "-o", "name"), "")
            try await expectValue(home.sctl("events", "--all-apps")) {
                $0.contains("rotated the certificate authority")
            }
            attacker.kill()
            let order = [
                "Check the apps", "shop (", "were offline", offline.name, "ci, thief", "secrets of these apps",
            ]
            var rest = removal.errors[...]
            for text in order {
                rest = rest[try #require(rest.firstRange(of: text), "\(text): \(removal)").upperBound...]
            }
            try await expectStatus(laptop.inside(thief + ["ls"]), Self.refused)
            try await expectValue(home.sctl("access", "list")) { !$0.contains("thief") }
            let forged = try home.sctlCommand(certificateIn: stolen.dataDirectory)
            try await expectStatus(laptop.inside(forged + ["ls"]), Self.refused)

            for _ in 0..<2 {
                let leak = try await laptop.asUser(
                    "sctl ls > /dev/null || true; echo new | sctl secrets set shop.fresh"
                )
                #expect(leak.status == Self.refused && leak.errors.contains("CA was replaced"), "\(leak)")
            }
            try await expectValue(stolen.run("secrets", "list", "--all-apps").output) { !$0.contains("fresh") }
            stolen.kill()

            // The offline node cannot come back by itself, and what the old keys do there gives no access later.
            try await offline.start()
            try await eventually("the node knows that it is cut off", every: .milliseconds(500)) {
                try await offline.run("cluster", "health").errors.contains(
                    "CA was replaced while this node was offline"
                )
            }
            let token = try await offline.sctl("access", "grant", "late", "--role", "admin", "--token")
            try await expectValue(home.listed().first { $0.node.name == offline.name }?.node.status) { $0 == "dead" }
            await offline.stop()
            try FileManager.default.moveItem(
                atPath: "\(offline.dataDirectory)/pki",
                toPath: "\(offline.dataDirectory)/pki.replaced"
            )
            let created = try await home.sctl("cluster", "token")
            offline.flags += [
                "--join",
                String(
                    try #require(
                        created.split(whereSeparator: \.isWhitespace).first { $0.hasPrefix("st") && $0.count > 40 }
                    )
                ),
            ]
            try await offline.start()
            for node in [home, offline] { try await node.sees([(home, "alive"), (offline, "alive")]) }
            try await eventually("the app has its data and its secret", every: .milliseconds(500)) {
                try await home.run("exec", "shop.till", "--", "sh", "-c", read).output == before
            }
            try await eventually("the stores have merged") {
                try await home.sctl("access", "list").contains("late")
            }
            let request = ["curl", "-sk", "--noproxy", "*", "-o", "/dev/null", "-w%{http_code}", "--oauth2-bearer"]
            let status = try await laptop.inside(
                request + [String(token.dropLast()), "https://\(home.address):9001/v1/apps"]
            )
            #expect(status.output == "401", "\(status)")
        }
    }
}
