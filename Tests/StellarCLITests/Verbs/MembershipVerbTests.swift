import StellarAPI
import StellarClient
import StellarCore
import StellarRPC
import StellarRPCProtobuf
import StellarTestKit
import SwiftProtobuf
import Testing

@testable import ClientFakes
@testable import StellarCLI

@Suite("node remove, peers and round trips")
struct MembershipVerbTests {

    @Test("--gone: the error of each node that failed")
    func forget() async throws {
        try await ScriptedDaemon.with { daemon in
            [
                daemon.lists(nodes: [:]), daemon.hasNoNodeKeys,
                daemon.unary(StellarMethods.Cluster.forget) {
                    (request: ClusterForgetRequest) -> ClusterForgetResponse in
                    switch request.node {
                    case "gone": return .with { $0.nodes = ["a", "b"].map { name in .with { $0.node = name } } }
                    case "half":
                        return .with {
                            $0.nodes = [
                                .with { $0.node = "a" },
                                .with {
                                    $0.node = "b"
                                    $0.error = "no response within 3s"
                                },
                            ]
                        }
                    default: throw RPCError(.notFound, "there is no node \(request.node)")
                    }
                },
            ]
        } _: { address, _ in
            let good = Transcript()
            await expectEqual(good.sctl("-a", address, "node", "remove", "--gone", "gone"), .ok)
            #expect(good.out == "gone removed\n")
            let half = Transcript()
            await expectEqual(half.sctl("-a", address, "node", "remove", "--gone", "half"), .unavailable)
            #expect(half.error.contains("b: no response within 3s"), "\(half.error)")
            let wrong = Transcript()
            await expectEqual(wrong.sctl("-a", address, "node", "remove", "--gone", "x"), .notFound)
            let none = Transcript()
            await expectEqual(none.sctl("-a", address, "node", "remove", "--gone"), .failure)
            #expect(none.error.contains("you must specify a node"), "\(none.error)")
        }
    }

    @Test(arguments: ["alive", "left"]) func nodeWithAVolumeOrReplicaIsNotRemoved(status: String) async throws {
        try await ScriptedDaemon.with { daemon in
            [
                daemon.lists(nodes: ["a": "alive", "b": status]),
                daemon.accepts(StellarMethods.Cluster.checkRemoval, ClusterCheckRemovalRequest.self),
                daemon.unary(StellarMethods.Cluster.schedule) { (_: ClusterScheduleRequest) in
                    ClusterScheduleResponse.with { $0.replicas = status == "left" ? [.init()] : [] }
                },
                daemon.unary(StellarMethods.Volumes.list) { (_: VolumeListRequest) in
                    VolumeListResponse.with {
                        $0.volumes = [.with { ($0.id, $0.role, $0.use) = ("shop.data", .primary, .unused) }]
                    }
                },
            ]
        } _: { address, _ in
            let transcript = Transcript()
            await expectNotEqual(transcript.sctl("-a", address, "node", "remove", "b"), .ok)
            #expect(
                transcript.error.contains(status == "left" ? "cannot be drained" : "still has the volumes shop.data")
            )
        }
    }

    @Test func obstaclesStopARemovalBeforeTheDrain() async throws {
        try await ScriptedDaemon.with { daemon in
            [
                daemon.lists(nodes: ["a": "alive", "b": "alive"]),
                daemon.unary(StellarMethods.Cluster.checkRemoval) { (_: ClusterCheckRemovalRequest) in
                    ClusterCheckRemovalResponse.with { $0.obstacles = ["shop.example points only to b"] }
                },
            ]
        } _: { address, _ in
            let transcript = Transcript()
            await expectEqual(transcript.sctl("-a", address, "node", "remove", "b"), .conflict)
            #expect(transcript.error.contains("points only to b") && transcript.error.contains("--force"))
        }
    }

    @Test func theLastRelayIsNeeded() {
        var nodes = ["home", "hub", "shop"].map { name in ClusterNode.with { $0.id = name } }
        nodes[1].publicAddresses = ["203.0.113.1"]
        #expect(nodes.stranded(without: nodes[1]).isEmpty)
        nodes[2].relay = "hub"
        #expect(nodes.stranded(without: nodes[1]) == ["shop"])
        nodes[0].publicAddresses = ["203.0.113.2"]
        #expect(nodes.stranded(without: nodes[1]).isEmpty)
    }

    @Test func hiddenNodesNeedAPublicNodeThatTheyKnow() {
        let hub = ClusterNode.with {
            ($0.id, $0.address, $0.publicAddresses) = ("hub", "249.0.0.2:9000", ["203.0.113.1"])
        }
        let spare = ClusterNode.with { ($0.id, $0.publicAddresses) = ("spare", ["203.0.113.2"]) }
        var home = ClusterNode.with { $0.id = "home" }
        #expect([home, hub].stranded(without: hub) == ["home"])
        #expect([home, hub, spare].stranded(without: hub).isEmpty)
        home.status = "dead"
        #expect([home, hub, spare].stranded(without: hub) == ["home"])
    }

    /// Services pinned to the lost node are unpinned, and one failing app does not block the others.
    @Test("--move-apps: apps are created again without the node, also when it is forgotten already")
    func moveApps() async throws {
        func app(_ name: String, on node: String) -> ApplicationApp {
            .with { app in
                app.name = name
                app.version = 7
                app.replicas = [.with { ($0.name, $0.node) = ("\(name).web.0", node) }]
                app.definition = .init(App(name: name, services: [Service(name: "web", image: "web", node: node)]))
            }
        }
        let apps = [app("bad", on: "dead"), app("good", on: "dead"), app("other", on: "a")]
        try await ScriptedDaemon.with { daemon in
            [
                daemon.lists(nodes: [:]), daemon.hasNoNodeKeys,
                daemon.unary(StellarMethods.Cluster.forget) { (_: ClusterForgetRequest) -> ClusterForgetResponse in
                    throw RPCError(.notFound, "there is no node dead")
                },
                daemon.unary(StellarMethods.Application.list) {
                    (_: ApplicationListRequest) -> ApplicationListResponse in
                    .with { $0.applications = apps }
                },
                daemon.unary(StellarMethods.Application.get) {
                    (request: ApplicationGetRequest) -> ApplicationGetResponse in
                    .with { $0.application = apps.first { $0.name == request.name } ?? .init() }
                },
                daemon.streaming(StellarMethods.Application.create, ApplicationCreateRequest.self) {
                    (_: RPCResponseWriter<ApplicationProgress>) in
                    if daemon.requests.last?.contains(#"name: "bad""#) == true {
                        throw RPCError(.failedPrecondition, "no node has room")
                    }
                },
            ]
        } _: { address, daemon in
            let transcript = Transcript()
            await expectEqual(
                transcript.sctl("-a", address, "node", "remove", "--gone", "dead", "--move-apps"),
                .notRunning
            )
            #expect(
                daemon.requests.filter { $0.hasPrefix("Create:") }
                    == ["bad", "good"].map {
                        #"Create: name: "\#($0)" spec: "{\"name\":\"\#($0)\",\"services\":"#
                            + #"[{\"name\":\"web\",\"image\":\"docker.io/library/web:latest\",\"replicas\":1}]}" keep_images: true expected_version: 7"#
                    }
            )
            #expect(transcript.error.contains("bad: no node has room"), "\(transcript.error)")
            #expect(transcript.error.contains("sctl node remove --gone --move-apps dead"), "\(transcript.error)")
        }
    }

    @Test("images: unresponsive nodes cause a warning, not an error")
    func missing() async throws {
        try await ScriptedDaemon.with { daemon in
            [
                daemon.unary(StellarMethods.Images.list) {
                    (_: Google_Protobuf_Empty) -> ImagesListResponse in
                    .with {
                        $0.images = [.with { $0.name = "registry.test/shop:1" }]
                        $0.missing = [
                            ClusterMissingNode("ctr-02", reason: "it does not respond to pings")
                        ]
                    }
                }
            ]
        } _: { address, _ in
            let transcript = Transcript()
            await expectEqual(transcript.sctl("-a", address, "images", "list"), .partial)
            #expect(transcript.out.contains("registry.test/shop") && !transcript.out.contains("ctr-02"))
            #expect(transcript.error == "Error: results from ctr-02 are missing: it does not respond to pings\n")
        }
    }

    @Test("peers: last error, last and next attempt of each")
    func peers() {
        let peers: [ClusterPeer] = [
            .with {
                ($0.address, $0.declared, $0.status) = ("ctr-09.example:7946", true, "unreachable")
                ($0.lastTry.seconds, $0.nextTry.seconds) = (970, 1060)
                $0.lastError = "no such host"
            },
            .with { ($0.address, $0.node, $0.status) = ("10.0.1.34:7946", "ctr-01", "alive") },
        ]
        let lines = ClusterPeers.table(peers, now: 1000).split(separator: "\n").map { line in
            line.split(separator: " ").joined(separator: " ")
        }
        #expect(
            lines == [
                "PEER DECLARED NODE STATUS LAST TRY NEXT TRY LAST ERROR",
                "ctr-09.example:7946 yes unreachable 30 seconds ago in 1 minute no such host",
                "10.0.1.34:7946 no ctr-01 alive",
            ]
        )
    }

    @Test("rtt: a row and a column for each node; unmeasured pairs are empty")
    func roundTrips() {
        let rows: [ClusterRoundTripRow] = [
            .with {
                $0.node = "a"
                $0.roundTrips = [
                    .with {
                        $0.node = "b"
                        $0.roundTrip.nanos = 412_345
                    },
                    .with {
                        $0.node = "c"
                        ($0.roundTrip.seconds, $0.roundTrip.nanos) = (1, 500_000_000)
                    },
                ]
            },
            .with {
                $0.node = "b"
                $0.error = "no response within 3s"
            },
        ]
        #expect(
            ClusterRTT.table(rows) == """
                FROM \\ TO   a   b       c
                a           -   412µs   1.5s
                b               -       \("")

                """
        )
    }

    @Test("Invalid data from a daemon does not crash sctl")
    func nonsense() {
        let row = ClusterRoundTripRow.with {
            $0.roundTrips = [
                .with {
                    $0.node = "\u{1B}[2J"
                    ($0.roundTrip.seconds, $0.roundTrip.nanos) = (.max, .min)
                }
            ]
        }
        #expect(!ClusterRTT.table([row]).contains("\u{1B}"))
        #expect(row.jsonText().contains("round_trip"))
        let peer = ClusterPeer.with { ($0.lastTry.seconds, $0.nextTry.seconds) = (.min, .max) }
        #expect(!ClusterPeers.table([peer], now: .max).isEmpty)
        #expect(!ClusterPeers.table([peer], now: -5).isEmpty)
    }
}
