import FoundationEssentials
import StellarAPI
import StellarRPCProtobuf
import StellarTestKit
import SwiftProtobuf
import Testing

/// `sctl exec` must not leak resources, however many commands run and however they exit.
@Suite(.tags(.full, .soak), .requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(15)))
struct ManyCommandsTests {
    @Test func manyExecsLeakNoResources() async throws {
        try await TestHost.with { host in
            let image = try await host.push("busybox", .busybox())
            try await host.sctl("apps", "create", "-f", host.file("many.json", shellApp("many", image, "sleep 100000")))
            let socket = "unix://\(host.stateDirectory)/stellar.sock"
            let count = Soak.either(200, long: 1000)

            func run(_ number: Int) async throws {
                try await APIClient.connected(to: try StellarEndpoint(socket)) { client in
                    for _ in 0..<number {
                        let start = ReplicaExecStart.with { ($0.name, $0.command) = ("many", ["true"]) }
                        let status = try await client.replicas.exec(start) { call -> UInt32? in
                            for try await response in call.responses {
                                if case .status(let status) = response.content { return status }
                            }
                            return nil
                        }
                        #expect(status == 0)
                    }
                }
            }

            try await run(5)
            let before = try openFiles(of: host)
            try await withThrowingTaskGroup(of: Void.self) { group in
                for _ in 0..<4 { group.addTask { try await run(count / 4) } }
                try await group.waitForAll()
            }
            // Only the container's main process remains, and the daemon has as many open files as before.
            let processes = try await host.containerd.ctr("tasks", "ps", "many.main.0")
            #expect(processes.split(separator: "\n").count == 2, "\(processes)")
            try await eventually("the daemon has closed its files", within: .seconds(30)) {
                try openFiles(of: host) <= before + 5
            }

            try await host.sctl("apps", "stop", "many")
            let stopped = try await host.run("exec", "many", "--", "true")
            #expect(stopped.status == 125 && stopped.errors.contains("0 replicas"), "\(stopped)")
        }
    }

    @Test func shellExitsWithDaemonAndLogStaysComplete() async throws {
        try await TestHost.with { host in
            let image = try await host.push("busybox", .busybox())
            let counter = "i=0; while :; do i=$((i+1)); echo line $i; usleep 2000; done"
            try await host.sctl("apps", "create", "-f", host.file("open.json", shellApp("open", image, counter)))
            let client = "\(BuiltProduct.path("sctl")) --addr unix://\(host.stateDirectory)/stellar.sock"
            let output = "\(host.directory)/shell"
            let shell = Task {
                let input = "<(exec 2> /dev/null; echo echo ready; exec sleep 30)"
                let command = "\(client) exec -i open -- sh > \(output) 2>&1 < \(input); echo $?"
                return try await ChildProcess.check("bash", ["-c", command])
            }
            try await eventually("the shell runs") {
                (try? String(contentsOfFile: output, encoding: .utf8))?.contains("ready") ?? false
            }
            host.kill()
            try await expectEqual(shell.value, "125\n")
            let errors = try String(contentsOfFile: output, encoding: .utf8)
            #expect(errors.contains("Error: "), "\(errors)")

            try await host.start()
            let lines = try await host.sctl("logs", "open").split(separator: "\n").compactMap { line in
                line.split(separator: " ").last.flatMap { Int($0) }
            }
            #expect(lines.count > 100 && lines == Array(1...lines.count))
            try await expectEqual(host.sctl("exec", "open", "--", "echo", "again"), "again\n")
            try await eventually("the shell is gone") {
                try await host.containerd.ctr("tasks", "ps", "open.main.0").split(separator: "\n").count <= 3
            }
        }
    }

    private func openFiles(of host: TestHost) throws -> Int {
        let pid = try #require(host.daemon?.pid)
        return try FileManager.default.contentsOfDirectory(atPath: "/proc/\(pid)/fd").count
    }
}
