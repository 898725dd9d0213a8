import StellarTestKit
import Testing

/// A restore keeps the operator's later choices, fails if the app does not work, and can be undone.
@Suite(
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox, .loop),
    .tags(.full, .checksData),
    .timeLimit(.minutes(10))
)
struct RestoreUndoTests {
    @Test func restoresWhenSomethingElseIsWrong() async throws {
        try await StellarCluster.with(1, containerd: .each) { cluster in
            let node = cluster.nodes[0]
            let disk = "truncate -s 400M $0.img; mkfs.ext4 -q -m 0 $0.img; mkdir -m 700 $0; mount -o loop $0.img $0"
            try await ChildProcess.check("sh", ["-ec", disk, node.dataDirectory])
            try await cluster.form()
            var images: [String] = []
            for version in ["1", "2"] {
                var builder = try await ImageBuilder.busybox()
                builder.environment.append("VERSION=\(version)")
                images.append(try await cluster.push("vault", tag: version, builder))
            }
            let vault = Vault(node: node)
            try await node.sctl("backups", "setup", vault.location, "--schedule", distantSchedule)
            try await node.sctl("deploy", "-f", vault.file(image: images[0], key: "old", watch: "2s"))
            try await vault.giveUpAfterTwoAttempts(image: images[0])
            try await vault.undoAnUpgrade(to: images[1])
            try await vault.restoreAfterRemoval()
            try await vault.restoreOnATightDisk()
            try await restoreADumpWithoutItsImage(in: cluster, replacement: images[0])
            try await restoreAfterFailedDeploys(on: node, images: images)
        }
    }

    private func restoreAfterFailedDeploys(on node: StellarCluster.Node, images: [String]) async throws {
        // Version 2 migrates the data so that neither version works.
        func file(_ image: String, step: String) throws -> String {
            let text = """
                name: ledger
                services:
                  db:
                    image: \(image)
                    stop_grace_period: 1ms
                    volumes: ["data:/data"]
                    command: [sh, -c, "[ $$VERSION = 1 ] || touch /data/poison; [ ! -e /data/poison ] && exec sleep 1000"]
                    deploy: {update_config: {monitor: 1s}}
                    pre_start: [{command: [sh, -c, "\(step)"]}]
                volumes: {data: {}}
                """
            return try node.file("ledger.yaml", text)
        }
        try await node.sctl("deploy", "-f", file(images[0], step: "echo saved > /data/row"))
        try await expectValue(node.run("deploy", "-f", file(images[1], step: "true"))) { $0.status != 0 }
        try await node.sctl("backups", "run", "ledger")
        let errors = try await node.run("backups", "restore", "ledger", "--yes").errors
        let advice = try #require(errors.firstMatch(of: /before that failure.* --at (\w+)/), "\(errors)")
        let stuck = try #require(errors.firstMatch(of: /anyway, add --at (\w+)/), "\(errors)")
        let plan = try await node.run("backups", "restore", "ledger", "--at", String(stuck.1), "--dry-run")
        #expect((plan.output + plan.errors).contains("sctl backups restore ledger --at \(advice.1)"), "\(plan)")

        // A first deploy whose migration failed for lack of data can be repeated on the restored data.
        try await node.sctl("rm", "ledger")
        try await node.sctl("volumes", "delete", "ledger.data", "--purge", "--yes")
        try await expectValue(node.run("deploy", "-f", file(images[0], step: "cp /data/row /data/new"))) {
            $0.status != 0
        }
        try await node.sctl("backups", "restore", "ledger.data", "--at", String(advice.1), "--yes")
        try await node.sctl("deploy", "-f", file(images[0], step: "cp /data/row /data/new"))
        try await expectEqual(node.sctl("exec", "ledger.db", "cat", "/data/new"), "saved\n")
    }

    private func restoreADumpWithoutItsImage(in cluster: StellarCluster, replacement: String) async throws {
        let node = cluster.nodes[0]
        func deploy(_ image: String) async throws {
            let text = """
                {"name": "notes", "services": [{"name": "db", "image": "\(image)", "stop_grace_period": "1ms",
                 "volumes": ["data:/data"], "process": {"args": ["sleep", "1000"]}, "update": {"min_healthy_time": "100ms"},
                 "backup": {"dump": "cat /data/row || echo", "restore": "cat > /data/row", "replaces": ["data"]}}]}
                """
            try await node.sctl("deploy", "-f", node.file("notes.json", text))
        }
        let image = try await cluster.push("dropped", .busybox())
        try await deploy(image)
        try await node.sctl("exec", "notes.db", "--", "sh", "-c", "echo saved > /data/row")
        try await node.sctl("backups", "run", "notes")
        try await node.sctl("rm", "notes")
        try await node.sctl("volumes", "delete", "notes.data", "--purge", "--yes")
        try await node.sctl("images", "rm", image)
        let registry = try #require(cluster.registry).storage
        try await ChildProcess.check("rm", ["-r", "\(registry)/docker/registry/v2/repositories/dropped"])

        try await expectValue(node.run("backups", "restore", "notes", "--dry-run")) {
            $0.errors.contains("notes.db cannot get its image")
        }
        let errors = try await node.run("backups", "restore", "notes", "--yes").errors
        let advice = try #require(errors.firstMatch(of: /restore notes.data --at (\w+); sctl start notes/), "\(errors)")
        try await deploy(replacement)
        try await expectValue(node.run("exec", "notes.db", "true")) { $0.status != 0 }
        try await node.sctl("backups", "restore", "notes.data", "--at", String(advice.1), "--yes")
        try await node.sctl("start", "notes")
        try await expectEqual(node.sctl("exec", "notes.db", "cat", "/data/row"), "saved\n")
    }
}

/// An app that exits a second after it has started on a volume with the file `poison`.
private struct Vault {
    let node: StellarCluster.Node

    var location: String { "\(node.directory)/offsite" }

    func file(image: String, key: String = "new", watch: String = "100ms") throws -> String {
        let common = #""image": "\#(image)", "stop_grace_period": "1ms", "volumes": ["data:/data"]"#
        _ = try node.file("key", key)
        let text = """
            {"name": "vault", "secrets": {"key": {"file": "key"}}, "services": [
              {"name": "db", \(common), "secrets": ["key"], "update": {"min_healthy_time": "\(watch)"},
               "process": {"args": ["sh", "-c", "if [ -e /data/poison ]; then sleep 1; exit 1; fi; sleep 1000"]}},
              {"name": "purge", \(common), "update": {"min_healthy_time": "100ms"},
               "process": {"args": ["sh", "-c", "echo purged > /data/row; sleep 1000"]}}]}
            """
        return try node.file("vault.json", text)
    }

    @discardableResult
    private func shell(_ script: String) async throws -> String {
        try await node.sctl("exec", "vault.db", "--", "sh", "-ec", script)
    }

    /// The code, the secret and the data.
    private func state() async throws -> String {
        try await shell("echo -n $VERSION $(cat /run/secrets/key) $(cat /data/row)")
    }

    func giveUpAfterTwoAttempts(image: String) async throws {
        try await shell("echo saved > /data/row; touch /data/poison")
        try await node.sctl("backups", "run")
        try await node.sctl("stop", "vault.purge")
        try await shell("echo latest > /data/row; rm /data/poison")
        try await node.sctl("deploy", "-f", file(image: image))
        try await expectValue(node.sctl("backups", "restore", "vault", "--dry-run")) { plan in
            ["vault.data", "Stops meanwhile: vault.db\n", "vault.purge stays stopped", "Secret vault.key"].allSatisfy {
                plan.contains($0)
            }
        }
        for _ in 1...2 {
            try await node.refuses("backups", "restore", "vault", "--yes", saying: "To go back to the state before")
        }
        try await node.refuses("backups", "restore", "vault", "--undo", "--yes", saying: "the app does not work")
        try await node.sctl("backups", "restore", "vault", "--undo", "--yes")
        try await expectEqual(state(), "1 new latest")
        try await node.refuses("backups", "restore", "vault", "--undo", "--yes", saying: "no restore")
        try await expectEqual(node.sctl("backups", "list").matches(of: /before restore/).count, 4)
    }

    func undoAnUpgrade(to image: String) async throws {
        try await node.refuses("rollback", "vault", "--with-data", "--yes", saying: "no backup was made")
        try await ChildProcess.check("mv", [location, "\(location).away"])
        try await node.refuses("deploy", "-f", file(image: image), saying: "--no-backup")
        try await expectEqual(state(), "1 new latest")
        try await ChildProcess.check("mv", ["-T", "\(location).away", location])
        try await node.sctl("deploy", "-f", file(image: image))
        try await shell("echo migrated > /data/row")
        try await node.refuses("rollback", "vault", "--with-data", saying: "are discarded")
        try await node.sctl("rollback", "vault", "--with-data", "--dry-run", "--yes")
        try await expectEqual(state(), "2 new migrated")
        try await node.sctl("rollback", "vault", "--with-data", "--yes")
        try await expectEqual(state(), "1 new latest")
    }

    func restoreAfterRemoval() async throws {
        try await node.sctl("rm", "vault")
        try await node.sctl("backups", "run")
        let result = try await node.run("backups", "restore", "vault", "--yes")
        #expect(result.status == 0 && result.errors.contains("was made after vault was removed"), "\(result)")
        try await expectEqual(state(), "1 new latest")
    }

    func restoreOnATightDisk() async throws {
        let sum = try await shell(
            "seq 200000 > /tmp/part; for n in $(seq 140); do cat /tmp/part; done > /data/big; md5sum /data/big"
        )
        try await node.sctl("backups", "run")
        try await shell("echo damage >> /data/big")
        try await node.refuses("backups", "restore", "vault", "--yes", saying: "--discard-current")
        // A damaged backup must not cost the current data.
        let largest = "pack=$(ls -S $0/data/*/* | head -n 1)"
        let damage = "\(largest); cp $pack $0.pack; echo damage | dd of=$pack conv=notrunc"
        try await ChildProcess.check("sh", ["-ec", damage, location])
        try await node.refuses(
            "backups",
            "restore",
            "vault",
            "--yes",
            "--discard-current",
            saying: "nothing was changed"
        )
        try await expectEqual(shell("tail -c 7 /data/big"), "damage\n")
        try await ChildProcess.check("sh", ["-ec", "\(largest); cp $0.pack $pack", location])
        let result = try await node.run("backups", "restore", "vault", "--yes", "--discard-current")
        #expect(result.status == 0 && result.errors.contains("deleted to make room"), "\(result)")
        try await expectEqual(shell("md5sum /data/big"), sum)
        try await node.sctl("backups", "restore", "vault", "--undo", "--yes", "--discard-current")
        try await expectEqual(shell("tail -c 7 /data/big"), "damage\n")
    }
}
