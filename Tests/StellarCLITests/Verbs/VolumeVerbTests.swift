import StellarAPI
import StellarRPC
import StellarRPCProtobuf
import StellarTestKit
import SwiftProtobuf
import Testing

@testable import ClientFakes
@testable import StellarCLI

@Suite("sctl volumes, and volumes in other commands")
struct VolumeVerbTests {
    private typealias Methods = StellarMethods.Volumes
    private typealias Script = (RPCMethod, RPCMethodHandler)

    private static let problem = "volume shop.data is on a, which is not reachable"

    private func row(
        _ id: String,
        on node: String = "a",
        _ role: VolumeVolume.Role = .primary,
        _ use: VolumeVolume.Use = .inUse
    ) -> VolumeVolume {
        .with {
            $0.id = id
            $0.node = node
            $0.role = role
            $0.use = use
        }
    }

    private func outcome(_ volumes: String..., notes: [String] = []) -> VolumeOutcome {
        .with {
            $0.volumes = volumes
            $0.nodes = ["b"]
            $0.notes = notes
        }
    }

    private func listing(_ rows: [VolumeVolume], problems: [String] = [], on daemon: ScriptedDaemon) -> Script {
        daemon.unary(Methods.list) { (_: VolumeListRequest) -> VolumeListResponse in
            .with {
                $0.volumes = rows
                $0.problems = problems
            }
        }
    }

    @Test func listShowsTheAgeAndSizeOfCopies() {
        var copy = row("shop.data", on: "b", .copy)
        copy.updatedAt.seconds = 700
        copy.size = 2000
        var primary = row("shop.data", .unreachable)
        primary.lastFreezeMs = 120
        primary.lastBackup.time.seconds = 400
        let lines = VolumesList.table([primary, copy], now: 1000).split(separator: "\n")
        #expect(
            lines.map { $0.split(separator: " ").joined(separator: " ") } == [
                "VOLUME NODE ROLE USE DATA AGE SIZE LAST FREEZE LAST BACKUP",
                "shop.data a unreachable used - - 120ms 10 minutes ago",
                "shop.data b copy used 5 minutes 2.0 kB - -",
            ]
        )
    }

    @Test func listAndForgetPrintRecoveryOptions() async throws {
        try await ScriptedDaemon.with { daemon in
            [
                listing([row("shop.data", .unreachable)], problems: [Self.problem], on: daemon),
                daemon.lists(nodes: [:]), daemon.hasNoNodeKeys,
                daemon.unary(StellarMethods.Cluster.forget) { (_: ClusterForgetRequest) in ClusterForgetResponse() },
            ]
        } _: { address, daemon in
            let list = Transcript()
            await expectEqual(list.sctl("-a", address, "volumes", "list", "shop", "-o", "name"), .ok)
            #expect(list.out == "shop.data\n")
            #expect(list.error == Self.problem + "\n")
            let forget = Transcript()
            await expectEqual(forget.sctl("-a", address, "node", "remove", "--gone", "a"), .ok)
            #expect(forget.error == Self.problem + "\n")
            #expect(
                daemon.requests == [
                    #"List: names: "shop" estimate: true"#, "Nodes", "Nodes", #"RemoveNode: name: "a""#,
                    #"Forget: node: "a""#,
                    #"List: node: "a""#,
                ]
            )
        }
    }

    @Test func pruneDeletesOnlyUnusedVolumesAndOnlyWithYes() async throws {
        let rows = [
            row("shop.data"), row("shop.data", on: "b", .diverged), row("shop.idle", .primary, .stopped),
            row("shop.unsure", .primary, .unknown), row("shop.old", .primary, .unused),
            row("shop.old", on: "b", .copy, .unused),
        ]
        try await ScriptedDaemon.with { daemon in
            [
                listing(rows, on: daemon),
                daemon.unary(Methods.delete) { (_: VolumeDeleteRequest) in outcome("shop.old") },
            ]
        } _: { address, daemon in
            let preview = Transcript()
            await expectEqual(preview.sctl("-a", address, "volumes", "prune"), .ok)
            #expect(preview.out == "shop.old on a\nshop.old on b\n")
            #expect(daemon.requests == ["List"])
            let prune = Transcript()
            await expectEqual(prune.sctl("-a", address, "volumes", "prune", "--yes"), .ok)
            #expect(daemon.requests == ["List", "List", #"Delete: name: "shop.old""#])
            #expect(prune.error.contains("sctl volumes undelete"))
        }
    }

    @Test func pruneDeletesAnAppsVolumesInOneCall() async throws {
        let names = (10..<30).map { "shop.old-\($0)" }
        let rows = names.map { row($0, .primary, .unused) }
        try await ScriptedDaemon.with { daemon in
            [
                listing(rows, on: daemon),
                daemon.unary(Methods.delete) { (request: VolumeDeleteRequest) -> VolumeOutcome in
                    guard [request.name] + request.others == names else {
                        throw RPCError(.internalError, "another call")
                    }
                    return .with { $0.volumes = names }
                },
            ]
        } _: { address, _ in
            let prune = Transcript()
            await expectEqual(prune.sctl("-a", address, "volumes", "prune", "--yes"), .ok)
            #expect(prune.out.split(separator: "\n").count == names.count)
        }
    }

    @Test func pruneGoesOnAfterAFailureAndReportsInOrder() async throws {
        let names = (10..<30).map { "shop.old-\($0)" }
        let rows = names.map { row($0, .primary, .unused) }
        try await ScriptedDaemon.with { daemon in
            [
                listing(rows, on: daemon),
                daemon.unary(Methods.delete) { (request: VolumeDeleteRequest) -> VolumeOutcome in
                    guard request.name != names[0] else { throw RPCError(.unavailable, "a is dead") }
                    return outcome(request.name)
                },
            ]
        } _: { address, _ in
            let prune = Transcript()
            await expectEqual(prune.sctl("-a", address, "volumes", "prune", "--yes"), .unavailable)
            #expect(prune.out.split(separator: "\n").map { String($0.split(separator: " ")[1]) } == Array(names[1...]))
            #expect(prune.error.contains("shop.old-10: a is dead"))
        }
    }

    @Test func pruneAndDeleteExitWithTheSameCodeIfANodeIsDown() async throws {
        try await ScriptedDaemon.with { daemon in
            [
                listing([row("shop.old", .unreachable, .unused)], on: daemon),
                daemon.unary(Methods.delete) { (_: VolumeDeleteRequest) -> VolumeOutcome in
                    throw RPCError(.unavailable, "a is dead")
                },
            ]
        } _: { address, _ in
            await expectEqual(Transcript().sctl("-a", address, "volumes", "delete", "shop.old"), .unavailable)
            await expectEqual(Transcript().sctl("-a", address, "volumes", "prune", "--yes"), .unavailable)
        }
    }

    @Test func onlyYesConfirmsALossOfData() async throws {
        let result = outcome("shop.data", notes: ["some writes are lost"])
        try await ScriptedDaemon.with { daemon in
            [
                daemon.unary(Methods.promote) { (_: VolumeReplaceRequest) in result },
                daemon.unary(Methods.reset) { (_: VolumeReplaceRequest) in result },
                daemon.unary(Methods.undelete) { (_: VolumeUndeleteRequest) in result },
            ]
        } _: { address, daemon in
            for verb in ["promote", "reset", "undelete"] {
                let transcript = Transcript()
                _ = await transcript.sctl("-a", address, "volumes", verb, "shop.data")
                #expect(daemon.requests.last?.lowercased() == #"\#(verb): name: "shop.data""#)
                #expect(transcript.error == "some writes are lost\n")
                _ = await transcript.sctl("-a", address, "volumes", verb, "shop.data", "--yes")
                #expect(daemon.requests.last?.hasSuffix("confirmed: true") == true)
            }
        }
    }

    @Test func aVolumeProblemFailsHealthAndAWarningDoesNot() async throws {
        for problems in [[], [Self.problem]] {
            try await ScriptedDaemon.with { daemon in
                [
                    daemon.unary(StellarMethods.Cluster.health) { (_: ClusterHealthRequest) -> ClusterHealthResponse in
                        .with {
                            $0.problems = problems
                            $0.warnings = ["a copy is overdue"]
                        }
                    }
                ]
            } _: { address, _ in
                let transcript = Transcript()
                await expectEqual(
                    transcript.sctl("-a", address, "cluster", "health"),
                    (problems.isEmpty ? .ok : .notRunning)
                )
                #expect(transcript.error.hasPrefix("a copy is overdue\n"))
                #expect(transcript.error.contains(Self.problem) == !problems.isEmpty)
            }
        }
    }

    @Test func psAndAppsListNameASharedVolumeOnce() async throws {
        var app = ApplicationApp()
        app.name = "shop"
        app.replicas = ["shop.db.0", "shop.web.0"].map { name in
            .with {
                $0.name = name
                $0.status.volumeProblems = [Self.problem]
            }
        }
        let response = ApplicationListResponse.with { $0.applications = [app] }
        try await ScriptedDaemon.with { daemon in
            [daemon.unary(StellarMethods.Application.list) { (_: ApplicationListRequest) in response }]
        } _: { address, _ in
            let transcript = Transcript()
            await expectEqual(transcript.sctl("-a", address, "ps"), .ok)
            await expectEqual(transcript.sctl("-a", address, "apps", "list"), .ok)
            #expect(transcript.error == "\(Self.problem)\n\(Self.problem)\n")
        }
    }

    /// Node a runs a global replica, and shop.db.0 until a volume has moved.
    private func drainScript(_ daemon: ScriptedDaemon, failing: String? = nil) -> [Script] {
        var global = row("logs.agent.0.state")
        global.global = true
        let rows = [
            global, row("other.data", .copy), row("shop.data"), row("shop.idle", .primary, .stopped), row("shop.media"),
            row("shop.old", .primary, .unused),
        ]
        return [
            listing(rows, on: daemon),
            daemon.unary(StellarMethods.Cluster.schedule) { (_: ClusterScheduleRequest) -> ClusterScheduleResponse in
                let hasMoved = daemon.requests.contains { $0.hasPrefix("Move") }
                var response = ClusterScheduleResponse()
                response.replicas = (["logs.agent.0"] + (hasMoved ? [] : ["shop.db.0"])).map { id in
                    .with {
                        $0.id = id
                        $0.staysBecause = "it must"
                        $0.global = id == "logs.agent.0"
                    }
                }
                return response
            },
            daemon.streaming(Methods.move, VolumeCopyRequest.self) { (writer: RPCResponseWriter<VolumeCopyResponse>) in
                if let failing, daemon.requests.last?.contains(failing) == true {
                    throw RPCError(.failedPrecondition, "no room")
                }
                try await writer.send(.with { $0.outcome = outcome("shop.data", "shop.media") })
            },
        ]
    }

    @Test func aDrainFailsIfAReplicaStaysUnlessItIsGlobal() async throws {
        try await ScriptedDaemon.with { daemon in
            drainScript(daemon)
        } _: { address, daemon in
            let plain = Transcript()
            await expectEqual(plain.sctl("-a", address, "node", "drain", "a"), .conflict)
            #expect(plain.error.contains("a still runs shop.db.0.\n"), "\(plain.error)")
            #expect(plain.error.contains("sctl node drain a --with-volumes"))
            #expect(!daemon.requests.contains { $0.hasPrefix("Move") })
            let moving = Transcript()
            await expectEqual(moving.sctl("-a", address, "node", "drain", "a", "--with-volumes"), .ok)
            #expect(moving.out == "a drained, except for global services\n")
            #expect(moving.error.contains("check that your domains point to other nodes"))
            let moves = daemon.requests.filter { $0.hasPrefix("Move") }
            #expect(moves == [#"Move: name: "shop.data""#, #"Move: name: "shop.idle""#])
        }
    }

    @Test func aDrainFailsIfTheVolumeOfAStoppedServiceCannotMove() async throws {
        try await ScriptedDaemon.with { daemon in
            drainScript(daemon, failing: "shop.idle")
        } _: { address, _ in
            let transcript = Transcript()
            await expectEqual(transcript.sctl("-a", address, "node", "drain", "a", "--with-volumes"), .conflict)
            #expect(transcript.error.contains("the move of shop.idle did not finish: no room"), "\(transcript.error)")
        }
    }

    @Test func createAndRollbackPassOnAllowEmptyVolumes() async throws {
        try await ScriptedDaemon.with { daemon in
            [
                daemon.unary(StellarMethods.Application.plan) { (_: ApplicationPlanRequest) in ApplicationPlanResponse()
                },
                daemon.streaming(StellarMethods.Application.rollback, ApplicationRollbackRequest.self) {
                    (_: RPCResponseWriter<ApplicationProgress>) in
                },
            ]
        } _: { address, daemon in
            let transcript = Transcript(input: #"{"name": "shop", "services": [{"name": "db", "image": "db"}]}"#)
            _ = await transcript.sctl(
                "-a",
                address,
                "apps",
                "create",
                "-f",
                "-",
                "--dry-run",
                "--allow",
                "empty-volumes"
            )
            _ = await transcript.sctl("-a", address, "apps", "rollback", "shop", "--allow", "empty-volumes")
            #expect(daemon.requests.count { $0.contains("allow_empty_volumes: true") } == 3, "\(daemon.requests)")
        }
    }
}
