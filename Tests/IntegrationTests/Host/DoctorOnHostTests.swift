import FoundationEssentials
import StellarTestKit
import Testing

/// `stellar doctor` on this host, with and without a daemon.
@Suite(.tags(.full), .requires(.root, .containerd, .cni, .registry), .timeLimit(.minutes(10)))
struct DoctorOnHostTests {
    @Test func doctorChecksKernelContainerdAndDaemon() async throws {
        try await TestHost.with { host in
            let settings = [
                "ContainerdAddr": host.containerd.address, "StateDir": host.stateDirectory,
                "DataDir": host.dataDirectory,
            ]
            let text = String(decoding: try JSONEncoder().encode(settings), as: UTF8.self)
            let file = try host.file("stellar.json", text)
            let running = try await ChildProcess.run(BuiltProduct.path("stellar"), ["doctor"])
            let all = [
                "the kernel supports overlayfs, bridges", "installed: runc, iptables", "responds",
                "the daemon is running",
            ]
            for words in all { #expect(running.output.contains(words), "\(running)") }
            #expect(running.status == (running.output.contains("\nproblem") ? 1 : 0), "\(running)")

            #expect(!running.output.contains("is in use by"), "\(running)")
            try await expectValue(ChildProcess.check(BuiltProduct.path("stellar"), ["health"])) {
                $0.hasPrefix("peers: 0")
            }

            await host.stop()
            await host.containerd.stop()
            let stopped = try await ChildProcess.run(BuiltProduct.path("stellar"), ["doctor", "--config", file])
            #expect(stopped.status == 1 && stopped.output.contains("problem  containerd is not running"), "\(stopped)")
            #expect(stopped.output.contains("the daemon is not running; start it"), "\(stopped)")

            try await ChildProcess.check("sqlite3", ["\(host.dataDirectory)/stellar.db", "PRAGMA user_version=6"])
            let old = try await ChildProcess.run(BuiltProduct.path("stellar"), ["doctor", "--config", file])
            #expect(old.output.contains("earlier version") && !old.output.contains("start it with"), "\(old)")
        }
    }
}
