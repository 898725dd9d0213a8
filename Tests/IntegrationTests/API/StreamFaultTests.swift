import StellarTestKit
import Testing

/// Checks that endless streams stop when the user interrupts them.
@Suite(.tags(.full), .requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(10)))
struct StreamFaultTests {
    @Test func followedLogHasNoGapAfterNodeReturns() async throws {
        try await StellarCluster.with(2, containerd: .shared) { cluster in
            try await cluster.form()
            let (reader, writer) = (cluster.nodes[0], cluster.nodes[1])
            let image = try await cluster.push("busybox", .busybox())
            let place = #", "placement_preference": {"node_ids": ["\#(writer.name)"]}"#
            let app = shellApp("talk", image, "echo early; exec sleep 1000", place)
            try await reader.sctl("apps", "create", "-f", reader.file("talk.json", app))
            writer.kill()
            let log = "\(reader.directory)/followed"
            let command = try BackgroundProcess(
                "sh",
                ["-c", "exec \(reader.client) logs -f --since 1h talk"],
                log: log
            )
            defer { command.kill() }
            try await eventually("the node is missed") {
                try await ChildProcess.check("cat", [log]).contains(writer.name)
            }
            try await writer.start()
            try await eventually("its line arrives") { try await ChildProcess.check("cat", [log]).contains("early") }
        }
    }

    @Test func streamsCloseWhenReaderExits() async throws {
        try await TestHost.with { host in
            let image = try await host.push("busybox", .busybox())
            let script = "while :; do echo line; usleep 100000; done"
            try await host.sctl("apps", "create", "-f", host.file("talk.json", shellApp("talk", image, script)))
            let client = "\(BuiltProduct.path("sctl")) --addr unix://\(host.stateDirectory)/stellar.sock"
            for stream in ["logs -f talk", "exec talk -- sh -c '\(script)'"] {
                // The reader closes the pipe.
                let first = try await ChildProcess.run(
                    "timeout",
                    ["60", "bash", "-c", "\(client) \(stream) | head -n 1"]
                )
                #expect(first.status == 0 && first.output.split(separator: "\n").count == 1, "\(stream): \(first)")
            }
            for stream in ["logs -f talk", "events -f", "exec talk -- sh -c '\(script)'"] {
                // Ctrl-C.
                let interrupted = try await ChildProcess.run(
                    "timeout",
                    ["-k", "60", "--preserve-status", "-s", "INT", "3", "bash", "-c", "exec \(client) \(stream)"]
                )
                #expect(interrupted.status == 130, "\(stream): \(interrupted.status), \(interrupted.errors)")
                #expect(interrupted.output.contains("\n"), "\(stream)")
            }
            // The commands are gone. Only the container's shell remains, and possibly its current child.
            try await eventually("the commands are gone") {
                try await host.containerd.ctr("tasks", "ps", "talk.main.0").split(separator: "\n").count <= 3
            }
            // `exec` fails immediately if the replica is not running.
            try await host.sctl("apps", "stop", "talk")
            let stopped = try await host.run("exec", "talk", "--", "true")
            #expect(stopped.status != 0 && stopped.errors.contains("talk"), "\(stopped)")
        }
    }
}
