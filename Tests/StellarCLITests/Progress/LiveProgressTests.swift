import StellarAPI
import StellarCore
import StellarRPC
import StellarRPCProtobuf
import StellarTestKit
import SwiftProtobuf
import Testing

@testable import ClientFakes
@testable import StellarCLI

@Suite("The moment that a deploy is live", .timeLimit(.minutes(10)))
struct LiveProgressTests {
    private static func output(on terminal: TerminalSize? = nil, url: String?) async throws -> String {
        let transcript = Transcript(input: CreateTests.file, terminal: terminal)
        var live = ApplicationLive()
        live.services = ["example.redis"]
        live.remainingWatchMilliseconds = 4200
        if let url { live.urls = [.with { $0.url = url }] }
        let message = ApplicationProgress.with { $0.live = live }
        try await ScriptedDaemon.with { daemon in
            [
                daemon.streaming(StellarMethods.Application.create, ApplicationCreateRequest.self) { writer in
                    for _ in 0..<2 { try await writer.send(message) }
                }
            ]
        } _: { address, _ in
            await expectEqual(transcript.sctl("-a", address, "apps", "create", "-f", "-"), .ok)
        }
        return transcript.error.replacing(#/after \d+\.\ds/#, with: "after TIME")
    }

    @Test func aLogGetsOneLine() async throws {
        try await expectEqual(
            Self.output(url: "https://example.test"),
            "example is live after TIME: https://example.test (watching it for 5s)\n"
        )
        try await expectEqual(Self.output(url: nil), "example is running after TIME (watching it for 5s)\n")
    }

    @Test func aTerminalKeepsTheURL() async throws {
        let text = try await Self.output(on: TerminalSize(columns: 80, rows: 24), url: "https://example.test")
        #expect(text.contains("example is live after TIME: https://example.test\n"), "\(text)")
    }

    @Test func theCountdownEndsWithTheWatchOrAFailure() {
        var model = ProgressModel()
        model.watchEnd = .milliseconds(5500)
        func footer(at seconds: Int) -> String? {
            ProgressFrame.lines(model, size: TerminalSize(columns: 80, rows: 24), elapsed: .seconds(seconds)).last
        }
        #expect(footer(at: 1) == "Watching for 5s. Ctrl-C leaves the watch to the cluster")
        #expect(footer(at: 5) == "Watching for 1s. Ctrl-C leaves the watch to the cluster")
        #expect(footer(at: 6) == "6s elapsed")
        _ = model.apply(ProgressEvent(name: "example.web.0", state: "failed"))
        #expect(footer(at: 2) == "2s elapsed")
    }
}
