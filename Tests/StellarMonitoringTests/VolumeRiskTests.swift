import StellarAPI
import StellarCore
import StellarPlanning
import StellarStore
import StellarTestKit
import Testing

@testable import DaemonFakes
@testable import StellarMonitoring
@testable import StellarState

struct VolumeRiskTests {
    @Test func onlyAnIntactBackupAtTheCurrentLocationCounts() async throws {
        try await FakeNodes.with { nodes in
            let store = try nodes["n1"].store
            let id = VolumeID(app: "shop", name: "data")
            let catalog = VolumeCatalog([VolumeClaim(volume: id, id: "1", epoch: 0, generation: 1, node: "a")])
            func report() -> VolumeReport {
                VolumeReport(id, catalog: catalog, holders: [], available: [], store: store)
            }
            func effects(after change: StoreChange) async throws -> [String] {
                try await store.write([change])
                var cluster = ClusterSnapshot.three()
                cluster.volumes = [(report(), nil)]
                return cluster.risks.map(\.effect)
            }
            func setup(_ url: String) -> StoreChange {
                Tables.backupSettings.put(
                    BackupSettings(location: BackupLocation(url: url, password: "p"), series: 1),
                    at: .only
                )
            }
            let backup = VolumeBackup(id: "b", time: 1, size: 1, isDump: true, location: "/one")
            try await expectEqual(effects(after: setup("/one")), ["lost"])
            try await expectEqual(effects(after: Tables.volumeBackups.put(backup, at: id)), ["stale"])
            #expect(report().problem(now: 2)?.hasSuffix("Or go back to \(backup): `sctl backups restore shop`") == true)
            try await expectEqual(effects(after: setup("/two")), ["lost"])
            try await expectEqual(effects(after: setup("/one")), ["stale"])
            let damage = Tables.backupOutcomes.put(BackupOutcome(time: 2), at: "damage")
            try await expectEqual(effects(after: damage), ["lost"])
        }
    }
}
