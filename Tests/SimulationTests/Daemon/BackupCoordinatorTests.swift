import SimulatedGossip
import StellarAPI
import StellarCore
import StellarPlanning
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

    @Test func aBackupOfOneAppOpensTheLocationOnce() async throws {
        let outcome = try await afterFirstBackup { cluster in
            cluster.storage?.commands = []
            _ = try? OperatorTerminal(cluster).run(nil) { _, backups in
                try await backups.backUp(.with { $0.app = "shop" }) { _ in }
            }
            return (cluster.storage?.commands ?? []).filter { !$0.hasPrefix("backup ") }.joined(separator: ", ")
        }
        #expect(outcome == "snapshots")
    }

    @Test func aBackupOfTheClusterLooksForExpiredLocksOnOneNode() async throws {
        let outcome = try await afterFirstBackup { cluster in
            cluster.storage?.commands = []
            _ = try? OperatorTerminal(cluster).run(nil, isCoordinated: true) { try await $1.backUp { _ in } }
            let commands = (cluster.storage?.commands ?? []).sorted()
            return commands.filter { !$0.hasPrefix("backup ") || $0 == "backup cluster.json" }.joined(separator: ", ")
        }
        #expect(outcome == "backup cluster.json, snapshots, unlock")
    }

    @Test func aRestoreSavesAnUnchangedVolumeOnce() async throws {
        let outcome = try await afterFirstBackup { cluster in
            cluster.storage?.commands = []
            let result = Self.restoreMedia(in: cluster)
            return "\(result): " + (cluster.storage?.commands ?? []).sorted().joined(separator: ", ")
        }
        #expect(
            outcome
                == "restored: backup cluster.json, backup rows, dump cluster.json, dump rows, list keys, snapshots, snapshots"
        )
    }

    @Test func theBackupBeforeARestoreBeginsDuringTheDownloadAndEndsAfterIt() async throws {
        let outcome = try await afterFirstBackup { cluster in
            guard let storage = cluster.storage else { return "no storage" }
            (storage.commands, storage.downloadTime) = ([], .seconds(60))
            let saves = Mutex<[String]>([])
            cluster.after(30_000_000_000) {
                saves.withLock { $0 = storage.commands.filter { $0.hasPrefix("backup ") } }
                SimulatedShop(cluster: cluster, policy: .files, hasStandby: false, hasDependency: false).write(777)
            }
            let result = Self.restoreMedia(in: cluster)
            let order = storage.commands.filter { $0.hasPrefix("backup ") }
            return "\(result); at first \(saves.withLock { $0 }); in all \(order)"
        }
        #expect(
            outcome
                == #"restored; at first ["backup rows"]; in all ["backup rows", "backup rows", "backup cluster.json"]"#
        )
    }

    @Test func aDownloadOfDaysReliesOnNoSnapshotThatMayHaveExpired() async throws {
        let outcome = try await afterFirstBackup { cluster in
            guard let storage = cluster.storage else { return "no storage" }
            storage.downloadTime = .seconds(60)
            cluster.after(30_000_000_000) {
                storage.snapshots.removeLast()
                cluster.pass(days: 4)
            }
            let result = Self.restoreMedia(in: cluster)
            return "\(result), \(BackupCatalog(storage.snapshots).broken.count) broken"
        }
        #expect(outcome == "restored, 0 broken")
    }

    @Test func aFailedDownloadAddsNoBackupAndKeepsTheEarlierUndo() async throws {
        let outcome = try await afterFirstBackup { cluster in
            let shop = SimulatedShop(cluster: cluster, policy: .files, hasStandby: false, hasDependency: false)
            guard let storage = cluster.storage, Self.restoreMedia(in: cluster) == "restored" else {
                return "no restore"
            }
            cluster.run(for: .seconds(10))
            func state() -> [String] {
                shop.facts + BackupCatalog(storage.snapshots).backups.map(\.manifest) + [shop.desired?.undoBackup ?? ""]
            }
            let before = state()
            (storage.downloadTime, storage.failsDownloads) = (.seconds(60), true)
            let result = Self.restoreMedia(in: cluster)
            return state() == before && storage.commands.last == "unlock" ? result : "\(state()), \(storage.commands)"
        }
        #expect(outcome == "cannot restore shop.media, so nothing was changed: the stored backups are damaged")
    }

    @Test(arguments: [true, false]) func aFailedRestoreAdvisesGoingBackOnlyIfThatWorks(isLost: Bool) async throws {
        let outcome = try await afterFirstBackup { cluster in
            let shop = SimulatedShop(cluster: cluster, policy: .files, hasStandby: false, hasDependency: false)
            func restore(at id: String) -> String {
                let result = try? OperatorTerminal(cluster).run(nil, isCoordinated: true) { _, backups in
                    try await backups.restore(.with { ($0.name, $0.at) = ("shop", id) }) { _ in }
                }
                if case .failure(let error)? = result { return error.message }
                return result == nil ? "never ended" : "restored"
            }
            func settle() {
                cluster.run(for: .seconds(30))
                _ = cluster.run(within: .seconds(700)) { shop.isSettled }
            }
            if isLost {
                let home = shop.home(of: "data")
                cluster.loseVolumes(of: home)
                cluster.run(for: .seconds(1))
                cluster.restart(home)
                settle()
            }
            for host in cluster.hosts { host.faults.broken = [.loadDump] }
            let failure = restore(at: "")
            for host in cluster.hosts { host.faults.broken = [] }
            settle()
            guard failure.hasPrefix("cannot finish"), let id = shop.desired?.restore?.undoBackup else { return failure }
            return (failure.contains("To go back") ? "advised: " : "not advised: ") + restore(at: id)
        }
        #expect(outcome.hasPrefix(isLost ? "not advised: an unfinished restore has emptied" : "advised: restored"))
    }

    /// Plans the restore of one volume and carries it out, as a client does. Returns the error, or "restored".
    private static func restoreMedia(in cluster: ClusterSimulation) -> String {
        let result = try? OperatorTerminal(cluster).run(nil, isCoordinated: true) { _, backups in
            let planned = Mutex("")
            try await backups.planRestore(.with { $0.name = "shop.media" }) { event in
                if event.hasPlan { planned.withLock { $0 = event.plan.backup } }
            }
            let id = planned.withLock { $0 }
            try await backups.restore(.with { ($0.name, $0.at) = ("shop.media", id) }) { _ in }
        }
        if case .failure(let error)? = result { return error.message }
        return result == nil ? "never ended" : "restored"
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
