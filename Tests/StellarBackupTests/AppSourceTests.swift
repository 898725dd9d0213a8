import StellarCore
import StellarState
import StellarStore
import StellarTestKit
import Testing

@testable import StellarBackup
@testable import StellarPlanning

struct AppSourceTests {
    /// Combines backups, newest first, that have these volumes. A volume's snapshot is named after its backup.
    private func source(_ backups: [String]..., isDeploying: Bool = false) throws -> AppSource {
        let app = try AppFile.parse(
            """
            {"name": "shop", "services": [
              {"name": "db", "image": "i", "volumes": ["data:/data"]},
              {"name": "files", "image": "i", "volumes": ["uploads:/data"]},
              {"name": "cache", "image": "i", "volumes": ["cache:/data"], "backup": false},
              {"name": "web", "image": "i", "depends_on": ["files"]}]}
            """
        )
        var desired = DesiredApp(app: app, assignment: try Placement.assign(app, to: [Node(id: "a")]), createdAt: 1)
        let claims = desired.claimNewVolumes(includingDeleted: true) { _ in nil }.map { $0.next(on: "a") }
        if isDeploying {
            desired.rollout = Rollout(.updating(.init()), former: [.init(desired.release)])
            desired.rollout?.stages["web"] = .init(isNew: false, steps: [0])
        }
        let changes =
            [Tables.apps.put(desired, at: "shop"), Tables.confirmed.put(desired, at: "shop")] + claims.map(\.write)
        let state = ClusterState(entries: changes.map { StoreEntry($0.key, $0.value, stamp: .zero, origin: "a") })
        var source: AppSource?
        for (index, names) in backups.enumerated() {
            let backup = BackupCatalog.Backup(
                id: "b\(index)",
                time: 0,
                series: 1,
                isComplete: false,
                apps: names.count == 2 ? ["shop"] : []
            )
            var manifest = BackupManifest(state: state)
            manifest.volumes = claims.filter { names.contains($0.volume.name) }.map {
                SavedVolume(status: VolumeStatus(claim: $0, role: .primary, createdAt: 0), snapshot: backup.id, size: 0)
            }
            if source?.wants(backup) == true { source?.add(backup, manifest: manifest) }
            source = source ?? AppSource(of: "shop", in: backup, manifest: manifest)
        }
        return try #require(source)
    }

    @Test func eachVolumeComesFromTheNewestBackupThatHasIt() throws {
        let source = try source([], ["data"], ["data", "uploads"], ["data", "uploads"])
        #expect(
            source.manifest.volumes.map { "\($0.status.volume) \($0.snapshot)" } == ["shop.data b1", "shop.uploads b2"]
        )
        #expect(source.backup.id == "b1" && source.warnings.last?.hasSuffix("--at b2`") == true && source.loss == nil)
    }

    @Test func aRestoreSaysThatItDropsAnUnfinishedDeploy() throws {
        try expectNil(source(["data", "uploads"]).unfinishedDeploy)
        let warning = try source(["data", "uploads"], isDeploying: true).unfinishedDeploy
        #expect(warning?.hasSuffix("gets its previous version") == true)
    }

    @Test func aVolumeThatNoBackupHasStopsOnlyTheServicesThatNeedIt() throws {
        let source = try source(["data"], ["data"])
        #expect(source.manifest.volumes.map(\.snapshot) == ["b0"])
        #expect(source.missingVolumes.map(\.description) == ["shop.uploads"])
        let desired = try #require(source.manifest.state.desiredApps.first)
        let stopped = desired.services.map(\.name).filter { desired.override(of: $0).isStopped }
        #expect(stopped == ["files", "web"] && stopped.map(desired.wantedReplicas) == [1, 1])
        #expect(Set(desired.assignment.entries.map(\.slot.service)) == ["db", "cache"])
    }
}
