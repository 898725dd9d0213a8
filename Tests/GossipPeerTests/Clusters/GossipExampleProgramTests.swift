import FoundationEssentials
import StellarTestKit
import Testing

@Suite(.tags(.full), .requires(.root, .memberlist))
struct GossipExampleProgramTests {
    @Test func watchMembersJoinsMemberlistNode() async throws {
        try await TemporaryDirectory.with { directory in
            let peer = try await GoPeer.start("go", in: directory, .init(profile: "lan", metadata: "role=db"))
            defer { peer.kill() }
            let example = try BackgroundProcess(
                BuiltProduct.path("WatchMembers"),
                ["swift", "127.0.0.1:0", "127.0.0.1:\(peer.port)"],
                log: "\(directory)/example.log"
            )
            func waitForOutput(_ line: String) async throws {
                try await eventually("the example prints \(line)") {
                    String(decoding: try Data(contentsOf: URL(filePath: example.log)), as: UTF8.self).contains(line)
                }
            }
            try await waitForOutput("joined go role=db")
            try await eventually("the metadata and the broadcast arrive") {
                let lines = try peer.output()
                return lines.contains("message welcome go")
                    && lines.contains { $0.hasPrefix("join swift ") && $0.hasSuffix("role=watcher") }
            }
            peer.command("stream hello")
            try await waitForOutput("message hello")
            try await peer.run("leave", output: "left")
            try await waitForOutput("left go")
            await expectEqual(example.stop(), 0)
        }
    }
}
