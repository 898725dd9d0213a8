import SimulatedGossip
import StellarCore
import StellarPlanning
import StellarStore
import StellarTestKit
import Synchronization
import Testing

@testable import StellarAgent
@testable import StellarDaemon
@testable import StellarOrchestrator
@testable import StellarSimulator
@testable import StellarState

/// Violates each invariant on purpose, to prove that its check can detect the violation.
@Suite(.tags(.full))
struct DaemonChecksTests {
    /// Starts an app of three networked replicas on three nodes, and tampers with it.
    ///
    /// - Returns: the rules that are violated afterwards.
    private func violations(
        runsOnce: Bool = false,
        _ tamper: @escaping @Sendable (ClusterSimulation) -> Void
    ) async throws -> Set<CommandLedger.Violation.Rule> {
        try await ClusterSimulation.inOwnThread { directory in
            let cluster = ClusterSimulation(seed: 1, directory: directory)
            for _ in 0..<3 { cluster.add() }
            // Daemons that have just started grant no leases.
            cluster.run(for: .seconds(runsOnce ? 120 : 3))
            Self.create(cluster, runsOnce: runsOnce)
            cluster.converge()
            precondition(cluster.ledger.violations.isEmpty, "nothing is wrong yet: \(cluster.ledger.violations)")
            precondition(cluster.hosts.allSatisfy { !$0.running.isEmpty }, "each node runs a replica")
            tamper(cluster)
            let found =
                cluster.differences() + cluster.up.flatMap { cluster.inspect($0) } + cluster.ledger.violations
            cluster.end()
            return Set(found.map(\.rule))
        }
    }

    static func create(_ cluster: ClusterSimulation, runsOnce: Bool = false) {
        var service = Service(name: "web", image: "docker.io/library/image:latest")
        service.replicas = 3
        service.restart = .always
        service.runsOnce = runsOnce
        service.process.args = ["run"]
        let app = App(name: "shop", services: [service])
        guard let life = cluster.lives[0], let daemon = life.daemon else { return }
        let number = cluster.ledger.begin(CommandLedger.Command(app: "shop", kind: .create(app), node: 0, time: 0))
        cluster.task(life) {
            if let version = try? await daemon.apps.create(app, { _ in }) {
                cluster.ledger.end(number, .acknowledged(version), at: cluster.time)
            }
        }
        cluster.run(for: .seconds(20))
    }

    @Test func nothingIsViolatedWithoutAFault() async throws {
        try await expectEmpty(violations { _ in })
    }

    @Test func detectsDaemonThatIsDown() async throws {
        try await expectEqual(violations { $0.crash(1) }, [.start])
    }

    @Test func detectsExitedProcess() async throws {
        try await expectEqual(violations { $0.hosts[1].end($0.hosts[1].running[0], 1) }, [.missing])
    }

    @Test func detectsContainerWithOutdatedSpec() async throws {
        let found = try await violations { cluster in
            cluster.hosts[1].containers[cluster.hosts[1].running[0]]?.service.process.args = ["other"]
        }
        #expect(found == [.missing])
    }

    @Test func detectsOrphanedContainer() async throws {
        let found = try await violations { cluster in
            let service = Service(name: "web", image: "image")
            cluster.hosts[2].containers["blog.web.0"] = SimulatedHost.Container(service: service)
        }
        #expect(found == [.surplus])
    }

    @Test(arguments: ["directory", "namespace", "address", "journal"])
    func detectsLeakedResource(_ thing: String) async throws {
        let found = try await violations { cluster in
            switch thing {
            case "directory": cluster.hosts[0].directories.insert("blog.web.0")
            case "namespace": cluster.hosts[0].namespaces.insert("blog.web.0")
            default:
                guard let life = cluster.lives[0], let daemon = life.daemon else { return }
                cluster.task(life) {
                    if thing == "address" {
                        _ = try? await daemon.addresses.allocate(["blog.web.0"], node: "n0")
                    } else {
                        let id = ContainerID(app: "blog", service: "web", replica: 0)
                        try? await SlotJournal(database: daemon.database).begin(id, .create)
                    }
                }
                cluster.run(for: .milliseconds(100))
            }
        }
        #expect(found == [.leak])
    }

    @Test func detectsDuplicateAddress() async throws {
        let found = try await violations { cluster in
            guard let address = cluster.hosts[0].attached.values.first else { return }
            cluster.hosts[0].attached["shop.web.9"] = address
        }
        #expect(found.contains(.address))
    }

    @Test func detectsAddressFromAnotherSubnet() async throws {
        let found = try await violations { cluster in
            guard let id = cluster.hosts[0].running.first else { return }
            cluster.hosts[0].attached[id] = .some(IPv4Address(172, 16, 4, 9))
        }
        #expect(found == [.address])
    }

    @Test func detectsLostAcknowledgedCommand() async throws {
        let found = try await violations { cluster in
            let later = AppVersion.Write(stamp: StoreStamp(rawValue: .max), origin: "n1")
            let number = cluster.ledger.begin(CommandLedger.Command(app: "shop", kind: .delete, node: 1, time: 0))
            cluster.ledger.end(number, .acknowledged(later))
        }
        #expect(found == [.lost])
    }

    @Test func detectsLostOverride() async throws {
        let bucket = StoreBucket.overrides
        let found = try await violations { cluster in
            cluster.cutOff(2)
            cluster.run(for: .seconds(60))
            cluster.give(.scale(service: "web", replicas: 4), about: "shop", on: 0)
            cluster.run(for: .seconds(30))
            cluster.reconnect()
            for entry in cluster.lives[0]?.daemon?.store.entries(bucket) ?? [] {
                Self.write(StoreChange(entry.key, nil), cluster)
            }
            cluster.run(for: .seconds(120))
        }
        #expect(found.contains(.lost))
    }

    @Test func detectsRecordWithoutCommand() async throws {
        let found = try await violations { cluster in
            Self.write(StoreChange(StoreBucket.apps, "shop", nil), cluster)
            _ = cluster.run(within: .seconds(200)) { cluster.hosts.allSatisfy { $0.containers.isEmpty } }
            cluster.run(for: .seconds(60))
        }
        #expect(found == [.foreign])
    }

    @Test func detectsReplicaRunningTwice() async throws {
        let found = try await violations(runsOnce: true) { cluster in
            guard let id = cluster.hosts[0].running.first else { return }
            cluster.hosts[1].containers[id] = cluster.hosts[0].containers[id]
            cluster.startedOnce(id, on: 1)
        }
        #expect(found.contains(.twice))
    }

    @Test func detectsDivergedStores() async throws {
        let found = try await violations { cluster in
            cluster.gossip.network.groups[0] = 1
            Self.write(StoreChange(StoreBucket.nameserver, "shop.example", [1]), cluster)
        }
        #expect(found == [.different])
    }

    private static func write(_ change: StoreChange, _ cluster: ClusterSimulation) {
        guard let life = cluster.lives[0], let daemon = life.daemon else { return }
        cluster.task(life) { _ = try? await daemon.store.write([change]) }
        cluster.run(for: .milliseconds(100))
    }

    @Test func detectsCacheThatDiffersFromStore() async throws {
        let found = try await violations { cluster in
            cluster.lives[2]?.daemon?.reconciler.cache.state.withLock { _ = $0.update("shop", from: nil, arrival: nil) }
        }
        #expect(found.contains(.cache))
    }

    @Test func detectsReversedRolloutOutcome() async throws {
        let found = try await violations { cluster in
            guard var other = cluster.shop(on: 0), let command = cluster.ledger.commands[0].version else { return }
            other.app.services[0].process.args = ["other"]
            let number = cluster.ledger.begin(
                CommandLedger.Command(app: "shop", kind: .rollback, node: 0, time: 0)
            )
            cluster.ledger.end(number, .acknowledged(command), report: .init(other, command: command))
        }
        #expect(found == [.reversed])
    }

    @Test func detectsReversedVolumeMove() async throws {
        let found = try await violations { cluster in
            guard var app = cluster.shop(on: 0)?.app else { return }
            app.services[0].volumes = [Volume(name: "data", destination: "/data", scope: .app)]
            cluster.give(.create(app), about: "shop", on: 0)
            cluster.run(for: .seconds(90))
            let kind = CommandLedger.Command.Kind.move("shop.data", to: "n\((cluster.home + 1) % cluster.count)")
            let move = CommandLedger.Command(app: "shop", kind: kind, node: 0, time: cluster.time)
            cluster.ledger.end(cluster.ledger.begin(move), .acknowledged(nil), at: cluster.time)
        }
        #expect(found == [.reversed])
    }

    @Test func detectsStuckCommand() async throws {
        let found = try await violations { cluster in
            _ = cluster.ledger.begin(CommandLedger.Command(app: "shop", kind: .restart, node: 1, time: 0))
        }
        #expect(found == [.stuck])
    }

    @Test func detectsIncorrectReportedState() async throws {
        let found = try await violations { cluster in
            // Reported as restarting, and then made to run behind the daemon's back.
            guard let id = cluster.hosts[1].running.first else { return }
            cluster.endProcess(id, on: 1, status: 1)
            cluster.run(for: .milliseconds(500))
            cluster.hosts[1].containers[id]?.isRunning = true
        }
        #expect(found == [.why])
    }

    @Test func detectsReplicaThatIsNotRescheduled() async throws {
        let found = try await violations { cluster in
            for host in cluster.hosts { host.faults.failure = 1 }
            cluster.checkHealing(of: 2)
        }
        #expect(found.contains(.unhealed))
    }

    @Test func detectsMoveWithoutFailure() async throws {
        let found = try await violations { cluster in
            cluster.schedule(1, .draining)
            cluster.checkHealing(of: 2)
        }
        #expect(found.contains(.restless))
    }
}
