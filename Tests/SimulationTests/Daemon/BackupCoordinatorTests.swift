import SimulatedGossip
import StellarAPI
import StellarCore
import StellarState
import StellarStore
import SwiftProtobuf
import Synchronization
import Testing

@testable import StellarBackup
@testable import StellarOrchestrator
@testable import StellarSimulator

@Suite struct BackupCoordinatorTests {
    @Test(arguments: [true, false]) func theBackupOfADeployWaitsForALock(isReleased: Bool) async throws {
        let outcome = try await afterFirstBackup { cluster in
            cluster.storage?.isLocked = true
            let notes = Mutex(0)
            if isReleased { cluster.after(60_000_000_000) { cluster.storage?.isLocked = false } }
            let result = try? OperatorTerminal(cluster).run(nil) { daemon, _ in
                try await daemon.apps.context.make(.requested, of: "shop", running: nil, for: .admin) { _ in
                    notes.withLock { $0 += 1 }
                }
            }
            if case .failure(let error)? = result { return error.message }
            return result == nil ? "never ended" : "saved after \(notes.withLock { $0 }) notes"
        }
        #expect(outcome.contains(isReleased ? "saved after 3 notes" : "locked by another operation"))
    }

    @Test func aRecordWithTheHighestSequenceNumberFailsTheBackup() async throws {
        let outcome = try await afterFirstBackup { cluster in
            let forged = Retirement(.node(key: "ff"), sequence: .max, time: 0)
            cluster.storage?.snapshots.append(RepositorySnapshot(id: "forged", time: 0, tags: [forged.tag]))
            let result = try? OperatorTerminal(cluster).run(nil) { daemon, _ in
                try await daemon.apps.context.make(.requested, of: "shop", running: nil, for: .admin) { _ in }
            }
            if case .failure(let error)? = result { return error.message }
            return "no error"
        }
        #expect(outcome.contains("has a forged record"))
    }

    @Test func onlyAnAdminCanRequestABackupThatNothingWouldDelete() async throws {
        let outcome = try await afterFirstBackup { cluster in
            let result = try? OperatorTerminal(cluster).run(nil) { daemon, _ -> [String?] in
                var settings = daemon.store.backupSettings
                settings?.isOff = true
                _ = try await daemon.store.write([Tables.backupSettings.put(settings, at: .only)])
                guard let app = await daemon.apps.commands.latest("shop")?.app else { return [] }
                var reasons: [String?] = []
                for requester in [Requester.admin, .restricted] {
                    var request = ChangeRequest(.deploy(app), by: requester)
                    request.backsUp = true
                    reasons.append(try? await daemon.apps.commands.dryRun(request).backup?.reason)
                }
                return reasons
            }
            return ((try? result?.get()) ?? []).map { $0 ?? "refused" }.joined(separator: ", ")
        }
        #expect(outcome == "as requested, refused")
    }

    @Test func aLocationInAnOlderFormatIsRefusedAndLeftAlone() async throws {
        let outcome = try await afterFirstBackup { cluster in
            for index in cluster.storage?.snapshots.indices ?? 0..<0 {
                cluster.storage?.snapshots[index].tags.removeAll { $0.hasPrefix("format=") }
            }
            let before = cluster.storage?.snapshots.map(\.id)
            let result = try? OperatorTerminal(cluster).run(nil) { daemon, _ in
                try await daemon.apps.context.make(.requested, of: "shop", running: nil, for: .admin) { _ in }
            }
            guard cluster.storage?.snapshots.map(\.id) == before else { return "the location changed" }
            if case .failure(let error)? = result { return error.message }
            return "no error"
        }
        #expect(outcome.contains("from a Stellar version before 0.6"))
    }

    @Test func aRestoreLeavesAVolumeOnANodeThatMissedAPing() async throws {
        let outcome = try await afterFirstBackup { cluster in
            let home = cluster.hosts[0].disk.volumes[DatabaseCluster.volume] == nil ? 1 : 0
            cluster.gossip.network.groups = [home: 1]
            let isSuspect = cluster.run(within: .seconds(30)) {
                cluster.views(of: 1 - home).contains { $0.status == .suspect }
            }
            guard isSuspect, let backups = cluster.lives[1 - home]?.backups else { return "never suspected" }
            cluster.after(2_000_000_000) { cluster.gossip.network.groups = [:] }
            let node = Mutex<String?>(nil)
            _ = try? OperatorTerminal(cluster).run(nil) { _, _ in
                try await backups.planRestore(.with { $0.name = "shop" }) { event in
                    if event.hasPlan { node.withLock { $0 = event.plan.volumes.first?.node } }
                }
            }
            return node.withLock { $0 == "n\(home)" ? "stays" : "goes to \($0 ?? "no node")" }
        }
        #expect(outcome == "stays")
    }

    /// Runs `body` on two nodes that have deployed and backed up the app `shop`.
    private func afterFirstBackup(_ body: @escaping @Sendable (ClusterSimulation) -> String) async throws -> String {
        try await ClusterSimulation.inOwnThread { directory in
            let cluster = ClusterSimulation(seed: 1, directory: directory)
            defer { cluster.end() }
            cluster.storage = SimulatedStorage()
            for _ in 0..<2 { cluster.add() }
            OperatorYear(cluster, seed: 1, script: []).run()
            return body(cluster)
        }
    }
}
