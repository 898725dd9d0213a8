import FoundationEssentials
import StellarAPI
import StellarRPC
import StellarRPCProtobuf
import StellarTestKit
import SwiftProtobuf
import Synchronization
import Testing

@testable import ClientFakes
@testable import StellarCLI

@Suite("apps create against a server", .timeLimit(.minutes(10)))
struct CreateTests {
    static let file =
        #"{"name": "example", "services": [{"name": "redis", "image": "docker.io/library/redis:alpine"}]}"#
    private static let hint = "Deployed example\n"

    private static func progress(_ change: (inout ApplicationProgress) -> Void) -> ApplicationProgress {
        var progress = ApplicationProgress()
        progress.replica = "example.redis.0"
        change(&progress)
        return progress
    }

    @Test("Plain progress prints a line per change on stderr, and nothing on stdout")
    func plain() async throws {
        try await ScriptedDaemon.with { daemon in
            [
                daemon.streaming(StellarMethods.Application.create, ApplicationCreateRequest.self) { writer in
                    for state in ["pulling", "creating", "running"] {
                        try await writer.send(Self.progress { $0.state = state })
                    }
                    try await writer.send(.with { $0.message = "Deployed example" })
                }
            ]
        } _: { address, daemon in
            let transcript = Transcript(input: Self.file)
            await expectEqual(transcript.sctl("-a", address, "apps", "create", "-f", "-"), .ok)
            #expect(transcript.out == "")
            let lines = ["pulling", "creating", "running"].map { "example.redis.0: \($0)\n" }.joined()
            #expect(transcript.error == lines + Self.hint)
            let request = try #require(daemon.requests.first)
            #expect(
                request.hasPrefix(
                    #"Create: name: "example" spec: "{\"name\":\"example\",\"services\":[{\"name\":\"redis\","#
                        + #"\"image\":\"docker.io/library/redis:alpine\""#
                )
            )

            let quiet = Transcript(input: Self.file)
            await expectEqual(quiet.sctl("-a", address, "apps", "create", "-f", "-", "--progress", "none"), .ok)
            #expect(quiet.out == "")
            #expect(quiet.error == "")
        }
    }

    @Test("The result is reported even with --progress none")
    func result() async throws {
        try await ScriptedDaemon.with { daemon in
            [
                daemon.streaming(StellarMethods.Application.create, ApplicationCreateRequest.self) { writer in
                    try await writer.send(Self.progress { $0.state = "running" })
                    try await writer.send(.with { ($0.result.app, $0.result.outcome) = ("example", .succeeded) })
                }
            ]
        } _: { address, _ in
            let transcript = Transcript(input: Self.file)
            await expectEqual(transcript.sctl("-a", address, "apps", "create", "-f", "-", "--progress", "none"), .ok)
            #expect(transcript.error == "Deployed example\n")
        }
    }

    @Test("Waiting replicas are reported even with --progress none")
    func waiting() async throws {
        try await ScriptedDaemon.with { daemon in
            [
                daemon.streaming(StellarMethods.Application.create, ApplicationCreateRequest.self) { writer in
                    try await writer.send(
                        Self.progress { ($0.state, $0.message) = ("waiting", "it waits for n2: n2 is dead") }
                    )
                }
            ]
        } _: { address, _ in
            let transcript = Transcript(input: Self.file)
            await expectEqual(transcript.sctl("-a", address, "apps", "create", "-f", "-", "--progress", "none"), .ok)
            #expect(transcript.error == "example.redis.0: it waits for n2: n2 is dead\n")
        }
    }

    @Test(
        "A service that does not run: its name, the reason, its last lines, and exit code 9",
        arguments: [nil, TerminalSize(columns: 80, rows: 24)]
    )
    func failure(_ terminal: TerminalSize?) async throws {
        try await ScriptedDaemon.with { daemon in
            [
                daemon.streaming(StellarMethods.Application.create, ApplicationCreateRequest.self) { writer in
                    try await writer.send(
                        Self.progress {
                            $0.state = "failed"
                            $0.message = "exited with code 1"
                            $0.log = ["starting\u{1B}[31m", "no such file"]
                        }
                    )
                    throw RPCError(.failedPrecondition, "example.redis.0: exited with code 1")
                }
            ]
        } _: { address, _ in
            let transcript = Transcript(input: Self.file, terminal: terminal)
            await expectEqual(transcript.sctl("-a", address, "apps", "create", "-f", "-"), .notRunning)
            #expect(transcript.out == "")
            #expect(
                transcript.error.contains("example.redis.0 | starting\u{FFFD}[31m\nexample.redis.0 | no such file\n")
            )
            #expect(transcript.error.contains("Error: example.redis.0: exited with code 1"))
            #expect(transcript.error.contains("Full log: sctl logs example.redis.0\n"))
            let log = transcript.error.split(separator: "\n").count { $0.hasSuffix("no such file") }
            #expect(log == 1, "reported once")
        }
    }

    @Test("On a terminal the progress is drawn, and the cursor is restored")
    func terminal() async throws {
        try await ScriptedDaemon.with { daemon in
            [
                daemon.streaming(StellarMethods.Application.create, ApplicationCreateRequest.self) { writer in
                    try await writer.send(Self.progress { $0.state = "running" })
                    try await writer.send(.with { $0.message = "Deployed example" })
                }
            ]
        } _: { address, _ in
            let transcript = Transcript(input: Self.file, terminal: TerminalSize(columns: 80, rows: 24))
            await expectEqual(transcript.sctl("-a", address, "apps", "create", "-f", "-"), .ok)
            #expect(transcript.out == "")
            #expect(transcript.error.hasPrefix(TerminalPainter.hideCursor))
            // A note can announce a public port, so it appears while the command is still running.
            #expect(transcript.error.contains(Self.hint) && transcript.error.hasSuffix(TerminalPainter.showCursor))
            #expect(transcript.error.contains("✔ example.redis.0  running\nFinished in "))
        }
    }

    @Test func aDeployUsesOneConnectionAndIsNotRepeated() async throws {
        let socket = Mutex("")
        try await ScriptedDaemon.with { daemon in
            [
                daemon.unary(StellarMethods.Application.get) { (_: ApplicationGetRequest) -> ApplicationGetResponse in
                    // No second connection is possible after this.
                    try FileManager.default.removeItem(atPath: socket.withLock { $0 })
                    throw RPCError(.notFound, "no such app")
                },
                daemon.streaming(StellarMethods.Application.create, ApplicationCreateRequest.self) { writer in
                    try await writer.send(Self.progress { $0.state = "creating" })
                    throw RPCError(.unavailable, "the server is shutting down")
                },
            ]
        } _: { address, daemon in
            socket.withLock { $0 = String(address.trimmingPrefix("unix://")) }
            let transcript = Transcript(input: Self.file)
            await expectEqual(transcript.sctl("-a", address, "deploy", "-f", "-"), .unavailable)
            #expect(
                transcript.error.contains("daemon is restarting")
                    && transcript.error.contains("To check: sctl why example")
            )
            #expect(daemon.requests.map { $0.prefix { $0 != ":" } } == ["Get", "Create"])
        }
    }

    @Test func aBuilderInheritsNoSocket() async throws {
        try await ScriptedDaemon.with { _ in
            []
        } _: { _, _ in
            let open = try Program("ls").output(of: ["-l", "/proc/self/fd/"], input: []).output
            #expect(open.contains("pipe:") && !open.contains("socket:"), "\(open)")
        }
    }

    @Test("A pull shows each layer and the result")
    func pull() async throws {
        try await ScriptedDaemon.with { daemon in
            [
                daemon.streaming(StellarMethods.Images.pull, ImagesPullRequest.self) { writer in
                    for status in ["downloading", "downloading", "done"] {
                        try await writer.send(
                            ImagesPullProgress.with {
                                $0.ref = "sha256:ab"; $0.status = status; $0.total = 5
                            }
                        )
                    }
                }
            ]
        } _: { address, daemon in
            let transcript = Transcript()
            await expectEqual(transcript.sctl("-a", address, "images", "pull", "r/x:1", "--snapshotter", "native"), .ok)
            #expect(transcript.out == "r/x:1 pulled\n")
            #expect(transcript.error == "sha256:ab: downloading (5 B)\nsha256:ab: done (5 B)\n")
            #expect(daemon.requests == [#"Pull: image: "r/x:1" snapshotter: "native""#])
        }
    }
}
