import FoundationEssentials
import StellarAPI
import StellarCore
import StellarRPC
import StellarRPCProtobuf
import StellarTestKit
import SwiftProtobuf
import Testing

@testable import ClientFakes
@testable import StellarCLI

@Suite("Everyday commands")
struct TopLevelVerbTests {
    private static let file = """
        name: shop
        services:
          - name: web
            image: nginx
            endpoints: [shop.example.com:8080/https]
        """

    /// Runs `body` against a daemon that has the app `shop` and accepts every change.
    private func withDaemon(_ body: (String, ScriptedDaemon) async throws -> Void) async throws {
        let shop = ApplicationApp.with {
            $0.name = "shop"
            $0.version = 3
            $0.replicas = ["shop.web.0", "shop.web.1", "shop.job.0"].map { name in
                .with {
                    $0.name = name
                    $0.status.state = name == "shop.job.0" ? "completed" : "running"
                }
            }
        }
        try await ScriptedDaemon.with(
            { daemon in
                [
                    daemon.unary(StellarMethods.Application.get) { (request: ApplicationGetRequest) in
                        guard request.name == "shop" else { throw RPCError(.notFound, "no such app") }
                        return ApplicationGetResponse.with { $0.application = shop }
                    },
                    daemon.unary(StellarMethods.Application.why) { (_: ApplicationWhyRequest) in
                        ApplicationWhyResponse.with { $0.lines = ["All is well."] }
                    },
                    daemon.unary(StellarMethods.Application.list) { (_: ApplicationListRequest) in
                        ApplicationListResponse.with { $0.applications = [shop] }
                    },
                    daemon.streaming(StellarMethods.Application.create, ApplicationCreateRequest.self) { writer in
                        try await writer.send(
                            ApplicationProgress.with {
                                $0.replica = "shop.job.0"
                                $0.state = "running"
                                $0.log = ["migrated"]
                            }
                        )
                    },
                    daemon.streaming(StellarMethods.Replicas.events, ReplicaLogsRequest.self) { writer in
                        for text in ["one", "two", "three", "", "four"] {
                            let records = text.isEmpty ? [] : [ReplicaLogRecord.with { $0.text = .init(text.utf8) }]
                            try await writer.send(
                                ReplicaLogsResponse.with {
                                    $0.records = records
                                    $0.live = records.isEmpty
                                }
                            )
                        }
                    },
                ]
            },
            body
        )
    }

    @Test(arguments: ["deploy", "ls", "scale", "restart", "stop", "start", "rollback", "history", "rm"])
    func hasItsOwnHelp(_ verb: String) async {
        let transcript = Transcript()
        await expectEqual(transcript.sctl(verb, "--help"), .ok)
        #expect(transcript.out.contains("USAGE: sctl [global options] \(verb)"), "\(transcript.out)")
        #expect(transcript.out.hasSuffix("sctl help all \(verb)\n"))
    }

    @Test func checksArgumentsLikeTheAppsGroup() async {
        let transcript = Transcript()
        await expectEqual(transcript.sctl("rm"), .failure)
        #expect(transcript.error == "Error: you must specify an application name (see: sctl rm --help)\n")
    }

    @Test(arguments: ["auto", "plain", "none"])
    func deploysYAMLAndShowsTheOutputOfJobs(_ progress: String) async throws {
        try await withDaemon { address, daemon in
            let transcript = Transcript(input: Self.file, terminal: TerminalSize(columns: 80, rows: 24))
            await expectEqual(transcript.sctl("-a", address, "deploy", "-f", "-", "--progress", progress), .ok)
            #expect(daemon.requests.last?.contains("shop.example.com") == true)
            #expect(transcript.error.ranges(of: "shop.job.0 | migrated\n").count == 1, "\(transcript.error)")
        }
    }

    /// The scripted daemon ignores the condition, so only the client can refuse.
    @Test(arguments: [
        ("shop", "3", SctlExit.ok), ("shop", "2", .conflict), ("gone", "3", .conflict), ("new", "0", .ok),
    ])
    func checksTheExpectedVersionFirst(app: String, version: String, status: SctlExit) async throws {
        try await withDaemon { address, daemon in
            let transcript = Transcript(input: Self.file.replacing("name: shop", with: "name: \(app)"))
            await expectEqual(transcript.sctl("-a", address, "deploy", "-f", "-", "--if-version", version), status)
            #expect(daemon.requests.contains { $0.hasPrefix("Create") } == (status == .ok))
        }
    }

    @Test func whyPrintsStatesAsJSON() async throws {
        try await withDaemon { address, _ in
            let transcript = Transcript()
            await expectEqual(transcript.sctl("-a", address, "why", "shop.web", "-o", "json"), .ok)
            for text in [#""state": "healthy""#, "shop.web.1", "All is well."] {
                #expect(transcript.out.contains(text))
            }
            #expect(!transcript.out.contains("shop.job"))
            await expectEqual(transcript.sctl("-a", address, "why", "gone", "-o", "json"), .ok)
        }
    }

    @Test func errorsInYAMLHaveALineAndAColumn() async {
        let transcript = Transcript(input: Self.file + "\n    replicas: many\n")
        await expectEqual(transcript.sctl("deploy", "-f", "-"), .badAppFile)
        #expect(transcript.error.hasPrefix("Error: stdin:6:15: services[0].replicas: "), "\(transcript.error)")
    }

    @Test func listsServicesAndFinishedJobs() async throws {
        try await withDaemon { address, _ in
            let transcript = Transcript()
            await expectEqual(transcript.sctl("-a", address, "ls"), .ok)
            #expect(
                transcript.out.split(separator: "\n").last?.split(separator: " ") == ["shop", "2", "running", "2/2"]
            )
            await expectEqual(transcript.sctl("-a", address, "ps", "shop.job"), .ok)
            #expect(transcript.out.contains(" completed "))
        }
    }

    @Test(arguments: ["scheduled", "idle", "completed"])
    func namesTheStateOfAJob(_ state: String) {
        var job = RuntimeReplica()
        job.status.state = state
        #expect(job.status.replicaState == .stopped)
        #expect(ApplicationApp.with { $0.replicas = [job] }.statusSummary == state)
    }

    @Test(arguments: ["scheduled", "idle", nil])
    func namesTheStateOfAJobInAProgressEvent(resting: String?) {
        var row = ProgressRow(name: "shop.job.0")
        row.apply(ProgressEvent(state: "stopped", restingState: resting), at: .zero)
        #expect(row.displayState == resting ?? "completed")
    }

    @Test(arguments: [["-n2"], ["-n", "2"], ["--tail", "2"]])
    func limitsPastEventsAcrossNodes(_ option: [String]) async throws {
        try await withDaemon { address, _ in
            let transcript = Transcript()
            let arguments = ["-a", address, "events", "-f"] + option
            await expectEqual(SctlMain.run(arguments: arguments, console: transcript.console), .ok)
            let texts = transcript.out.split(separator: "\n").compactMap { $0.split(separator: " ").last }
            #expect(texts == ["two", "three", "four"])
        }
    }

    @Test(arguments: ["nope", "shop.nope", "shop.web.7"])
    func forwardFailsAtOnceForAnUnknownName(_ name: String) async throws {
        try await withDaemon { address, _ in
            await expectEqual(Transcript().sctl("-a", address, "forward", name, "0:80"), .notFound)
        }
    }

    @Test func aServiceNameSelectsItsReplicasButNeverRollsBackOthers() async throws {
        try await withDaemon { address, _ in
            let transcript = Transcript()
            await expectEqual(transcript.sctl("-a", address, "apps", "inspect", "shop.web"), .ok)
            #expect(transcript.out.contains("shop.web.1") && !transcript.out.contains("shop.job"))
            await expectEqual(transcript.sctl("-a", address, "rollback", "shop.web"), .failure)
            #expect(transcript.error.contains("changes the whole app"))
        }
    }

    @Test func aPullShowsNoBarWhileUnpacking() {
        var model = ProgressModel()
        var event = ProgressEvent(name: "a.b.0", node: "n", image: "i", layer: "l", layerStatus: "unpacking")
        event.offset = 100
        event.total = 100
        _ = model.apply(event)
        #expect(
            ProgressFrame.lines(model, size: TerminalSize(columns: 80, rows: 24)).first == "  i:latest on n  unpacking"
        )
    }
}
