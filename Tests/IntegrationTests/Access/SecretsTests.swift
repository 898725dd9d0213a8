import FoundationEssentials
import StellarTestKit
import Testing

@Suite(.requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(10)))
struct SecretsTests {
    private static let values = ["first-value-1", "second-value-2", "bad-value-3", "uploaded-key-4"]

    /// `web` uses `pw`, and exits if it has the bad value. The other services use only generated and uploaded secrets.
    private func app(_ image: String, on node: String) -> String {
        let common = #""image": "\#(image)", "node": "\#(node)", "stop_grace_period": "200ms""#
        return """
            {"name": "shop", "secrets": {"made": {"generate": true}, "key": {"file": "./key.pem"}}, "services": [
                {"name": "web", \(common), "secrets": ["pw"], "update": {"min_healthy_time": "0s"},
                 "process": {"args": ["sh", "-c", "case $PW in bad*) echo cannot use $PW; exit 1;; esac; exec sleep 600"],
                    "env": ["PW=secret://pw", "URL=pg://me:secret://pw@db", "OLD=pg://me:plain@db"]},
                 "pre_start": [{"command": ["sh", "-c", "test $STEP = $(cat /run/secrets/pw)"], "env": ["STEP=secret://pw"]}],
                 "health_check": {"command": ["sh", "-c", "test $PW = $(cat /run/secrets/pw)"], "interval": "1s"}},
                {"name": "other", \(common), "userns": "auto", "read_only": true,
                 "process": {"args": ["sleep", "600"], "user": "33", "env": ["MADE=secret://made"]},
                 "secrets": [{"name": "key", "destination": "/etc/key", "mode": "0400", "uid": 33, "gid": 34}]}
            ]}
            """
    }

    @Test func secretsReachContainersAndNothingElse() async throws {
        try await StellarCluster.with(2, containerd: .each) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            let front = cluster.nodes[0]
            let home = cluster.nodes[1]
            // With `userns`, the container's root has to reach containerd's directories.
            try await ChildProcess.check("chmod", ["a+x", cluster.directory])
            try await cluster.form()
            func set(_ value: String) async throws -> ChildProcess.Result {
                try await front.inside("sh", "-c", "echo \(value) | \(front.client) secrets set shop.pw")
            }
            func shell(_ service: String, _ script: String) async throws -> String {
                try await front.sctl("exec", "shop.\(service)", "--", "sh", "-c", script)
            }
            func firstProcessHas(_ variable: String) async throws -> Bool {
                try await shell("web", "cat /proc/1/environ").split(separator: "\0").contains { $0 == variable }
            }
            _ = try front.file("key.pem", Self.values[3])
            let file = try front.file("shop.json", app(image, on: home.name))

            try await expectValue(front.run("deploy", "-f", file).errors) { $0.contains("sctl secrets set shop.pw") }
            try await requireStatus(set(Self.values[0]), 0)
            var printed = try await front.sctl("deploy", "-f", file, "--dry-run")
            try await expectEqual(front.sctl("secrets", "list", "-o", "name"), "shop.pw\n")
            try await home.sctl("deploy", "-f", file)
            #expect(try await firstProcessHas("URL=pg://me:\(Self.values[0])@db"))
            try await expectEqual(shell("web", "stat -f -c %T /run/secrets/pw"), "tmpfs\n")
            try await expectEqual(
                shell("other", "stat -c '%a %u %g' /etc/key; cat /etc/key"),
                "400 33 34\n\(Self.values[3])"
            )
            let made = try await shell("other", "echo -n $MADE")
            #expect(made.count == 32)
            try await expectEqual(front.sctl("run", "--rm", "shop.other", "--", "sh", "-c", "echo -n $MADE"), made)

            // A change replaces only the services that use the secret, and a bad value is rolled back.
            let other = try await shell("other", "cut -d' ' -f22 /proc/1/stat")
            try await expectStatus(set(Self.values[1]), 0)
            let failed = try await set(Self.values[2])
            #expect(failed.status != 0 && failed.errors.contains("cannot use (secret)"), "\(failed)")
            try await front.sctl("deploy", "-f", file)
            #expect(try await firstProcessHas("PW=\(Self.values[1])"))
            try await expectEqual(shell("other", "cut -d' ' -f22 /proc/1/stat"), other)
            try await expectValue(front.run("secrets", "rm", "shop.pw").errors) { $0.contains("is used by shop.web") }

            printed += failed.errors + front.logged() + home.logged()
            for verb in ["history", "events"] { printed += try await front.sctl(verb, "shop") }
            printed += try await front.sctl("why", "--verbose", "shop")
            printed += try await front.sctl("secrets", "list", "-o", "json")
            printed += try await front.sctl("apps", "inspect", "shop", "-o", "json", "--show-values")
            printed += try await home.ctr("containers", "info", "shop.other.0")
            try await expectValue(front.sctl("apps", "inspect", "shop")) {
                $0.contains("OLD=(hidden)") && $0.contains("PW=secret://pw")
            }
            let directories = [home.dataDirectory, try #require(home.containerd).directory]
            for value in Self.values + [made] { #expect(!printed.contains(value)) }
            for value in Self.values + [made] {
                let search = ["-rlsF", "--devices=skip", "--exclude-dir=rootfs", value] + directories
                let files = try await ChildProcess.run("grep", search).output.split(separator: "\n")
                // The failed replica has printed the bad value into its own log.
                let ownLogs = files.filter {
                    value == Self.values[2] && $0.contains("/shop.web.") && $0.contains("/data/")
                }
                #expect(files == ownLogs)
            }

            // A reboot empties the tmpfs.
            try await home.losePower()
            try await home.boot()
            try await eventually("the replica has its secret again") {
                (try? await firstProcessHas("PW=\(Self.values[1])")) == true
            }

            // One side of a partition deletes a secret while the other starts to use it.
            try await front.sctl("secrets", "set", "--generate", "late.pw")
            try await cluster.split([[front], [home]])
            let fast = #""pull_policy": "never", "update": {"min_healthy_time": "0s", "order": "stop_first"}"#
            let late = shellApp("late", image, "sleep 600", #", "node": "\#(home.name)", "secrets": ["pw"], \#(fast)"#)
            async let removed = front.sctl("secrets", "rm", "late.pw")
            try await home.sctl("deploy", "-f", home.file("late.json", late))
            _ = try await removed
            try await cluster.heal()
            try await eventually("the deletion arrives") {
                try await home.sctl("secrets", "list", "late").contains("missing")
            }
            _ = try await home.run("restart", "late")
            try await expectValue(home.sctl("why", "late")) { $0.contains("waiting for secret pw") }
            try await home.sctl("secrets", "set", "--generate", "late.pw")
            try await expectEqual(home.sctl("exec", "late", "--", "cat", "/run/secrets/pw").count, 32)

            // Only a secret has changed, and a rollback keeps those.
            try await expectValue(home.run("rollback", "shop").errors) { $0.contains("no earlier version") }
            for app in ["shop", "late"] { try await home.sctl("rm", app) }
            try expectEqual(FileManager.default.contentsOfDirectory(atPath: "\(home.stateDirectory)/secrets"), [])
        }
    }
}
