import SeededRandom
import StellarTestKit
import Testing

/// Kills the daemon at random points during create and delete. The next start must finish or undo the command, and
/// leave nothing behind.
@Suite(.tags(.full, .soak), .requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(60)))
struct CrashTests {
    /// Half of the kills hit a create, and half a delete. `ReconcilerFaultTests` covers a crash at every individual
    /// step.
    private static let kills = Soak.either(20, long: 50)
    /// The range of delays before a kill, in milliseconds. It is longer than a create or delete, so it covers the whole
    /// command.
    private static let window = 0..<600

    @Test func randomDaemonKillsLeakNoResources() async throws {
        var random = SplitMix64(seed: Soak.seed("kill instants"))
        try await TestHost.with { host in
            let image = try await host.push("crash/busybox", .busybox())
            let app = try host.file("app.json", Self.app(image))
            // Run once without a kill, because the first create pulls the image, which stays on the host.
            try await host.sctl("apps", "create", "-f", app)
            try await host.sctl("apps", "delete", "crash")
            let before = try await host.leftovers()

            for round in 1...Self.kills {
                let creating = round.isMultiple(of: 2)
                if !creating { try await host.sctl("apps", "create", "-f", app) }
                let instant = Duration.milliseconds(Int.random(in: Self.window, using: &random))
                let sctl = try BackgroundProcess(
                    BuiltProduct.path("sctl"),
                    ["--addr", host.address, "apps"] + (creating ? ["create", "-f", app] : ["delete", "crash"]),
                    log: "\(host.directory)/sctl.log"
                )
                try await Task.sleep(for: instant)
                host.kill()
                sctl.kill()
                try await host.start()
                // The app may or may not exist. Repeat the delete in case it was not accepted.
                _ = try await host.run("apps", "delete", "crash")
                try await nothingIsLeft(of: before, on: host, "round \(round), killed after \(instant)")
            }
        }
    }

    private func nothingIsLeft(of before: String, on host: TestHost, _ when: String) async throws {
        var now = ""
        do {
            try await eventually("nothing is left", every: .milliseconds(200)) {
                now = try await host.leftovers()
                return now == before
            }
        } catch {
            let old = Set(before.split(separator: "\n"))
            let left = now.split(separator: "\n").filter { !old.contains($0) }
            Issue.record("\(when): left behind: \(left.joined(separator: "; "))")
            throw error
        }
    }

    private static func app(_ image: String) -> String {
        """
        {"name": "crash", "services": [
            {"name": "net", "image": "\(image)", "process": {"args": ["sleep", "1000"]}, "replicas": 2,
             "stop_grace_period": "100ms"},
            {"name": "lone", "image": "\(image)", "process": {"args": ["sleep", "1000"]}, "network": false,
             "stop_grace_period": "100ms"}
        ]}
        """
    }
}
