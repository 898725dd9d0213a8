import Glibc
import StellarCore
import StellarTestKit
import Testing

@testable import StellarRuntime

/// Tests exec in a running container, on a real containerd and runc.
@Suite(.requires(.root, .containerd, .busybox), .serialized, .timeLimit(.minutes(10)))
struct CommandTests {
    private func run(
        _ script: String,
        in shop: Workshop,
        timeout: Duration = .seconds(60)
    ) async throws -> CommandResult {
        try await shop.runtime.run(["sh", "-c", script], in: "a.b.0", as: "check", timeout: timeout)
    }

    /// The ids of the processes of the container whose command line contains a text.
    private func processes(_ text: String, in shop: Workshop) async throws -> Int {
        try await shop.runtime.run(
            ["sh", "-c", "ps | grep -v grep | grep -c '\(text)'"],
            in: "a.b.0",
            as: "count",
            timeout: .seconds(60)
        )
        .output.split(separator: "\n").first.flatMap { Int($0) } ?? -1
    }

    @Test func commandInheritsContainerEnvironment() async throws {
        try await Workshop.with { shop in
            let specification = shop.specification("a.b.0", "sleep 1000") {
                $0.process.user = "app"
                $0.process.env = ["COLOR=blue"]
                $0.process.workdir = "/tmp"
            }
            try await shop.runtime.create(specification)
            try await shop.runtime.start("a.b.0", log: shop.log("a.b.0"))
            try await expectEqual(
                run("id -u; pwd; echo $COLOR", in: shop),
                CommandResult(status: 0, output: "1000\n/tmp\nblue\n")
            )
            try await expectEqual(run("echo wrong >&2; exit 3", in: shop), CommandResult(status: 3, output: "wrong\n"))

            let missing = try await shop.runtime.run(["/no/such"], in: "a.b.0", as: "check", timeout: .seconds(60))
            #expect(missing.status == 127 && missing.output.contains("/no/such"), "\(missing)")

            // Only the end of the output is kept.
            let loud = try await run("yes 0123456789 | head -c 10000000; echo; echo the end", in: shop)
            #expect(loud.status == 0)
            #expect(loud.output.utf8.count <= 4096 && loud.output.hasSuffix("\nthe end\n"))

            // A command that hangs is killed along with its children.
            let hung = try await run("echo so far; sleep 4321 & sleep 4321", in: shop, timeout: .milliseconds(500))
            #expect(hung == CommandResult(status: nil, output: "so far\n"))
            let late = try await run("trap '' TERM; sleep 2; exit 0", in: shop, timeout: .milliseconds(300))
            #expect(late.status == nil)
            try await expectEqual(run("sleep 4321 & exit 0", in: shop).status, 0)
            try await expectEqual(processes("sleep 4321", in: shop), 0)
            try await expectEqual(processes("sleep 1000", in: shop), 1)
            try await shop.runtime.stop("a.b.0", grace: .zero)
            await #expect(throws: (any Error).self) { try await run("true", in: shop) }
            try await shop.runtime.delete("a.b.0")
        }
    }

    /// A command left over from a daemon crash is killed when its exec ID is reused.
    @Test func leftoverCommandIsReplaced() async throws {
        try await Workshop.with { shop in
            try await shop.runtime.create(shop.specification("a.b.0", "sleep 1000"))
            try await shop.runtime.start("a.b.0", log: shop.log("a.b.0"))
            let first = Task { try await run("sleep 4321", in: shop) }
            try await eventually("the first runs") { try await processes("sleep 4321", in: shop) == 1 }
            first.cancel()
            try await expectEqual(run("echo next", in: shop), CommandResult(status: 0, output: "next\n"))
            try await expectEqual(processes("sleep 4321", in: shop), 0)
            try await shop.runtime.stop("a.b.0", grace: .zero)
            try await shop.runtime.delete("a.b.0")
        }
    }
}
