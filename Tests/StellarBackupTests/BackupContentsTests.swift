import StellarAPI
import StellarCore
import StellarState
import StellarTestKit
import SwiftProtobuf
import Testing

@testable import StellarBackup

private let day: Int64 = 86_400

struct BackupContentsTests {
    private let data = VolumeID(app: "a", name: "data")

    private func backup(on number: Int64, isComplete: Bool = false, scope: String? = nil) -> BackupCatalog.Backup {
        var backup = BackupCatalog.Backup(
            id: "n\(number)",
            time: number * day,
            series: 1,
            isComplete: isComplete,
            apps: []
        )
        if isComplete || scope != nil { backup.apps = ["a"] }
        backup.scope = scope
        return backup
    }

    private func catalog(_ backups: BackupCatalog.Backup...) -> BackupCatalog {
        BackupCatalog(
            backups.map { backup in
                // As restic does.
                let tags = backup.tags.flatMap { $0.split(separator: ",").map(String.init) }
                return RepositorySnapshot(
                    id: "\(backup.id)-\(backup.edition)",
                    time: backup.time,
                    tags: tags
                )
            }
        )
    }

    @Test func tagsRecordWhatABackupHasAndLacks() throws {
        var saved = backup(on: 1)
        saved.manifest = "n1-0"
        saved.volumes = [data: 7]
        saved.dumps = [ContainerID(app: "a", service: "db", replica: 0): 8]
        saved.hostPaths = [try #require(NodePath("n:/srv/a:b,c%2C")): 9]
        saved.missing = ["volume a.logs"]
        saved.omitted = ["x,complete"]
        saved.leftOut = [try #require(NodePath("n:/srv/large,complete"))]
        #expect(catalog(saved).backups == [saved])
        #expect(saved.volumes[data] != nil && saved.volumes[VolumeID(app: "a", name: "logs")] == nil)
    }

    @Test func oneAppCannotFillTheListing() {
        var saved = backup(on: 1, scope: "a")
        saved.omitted = Array(repeating: String(repeating: "<", count: 4000), count: 200)
        #expect(saved.tags.joined().utf8.count < 9000 && saved.tags.contains("omitted=187 more"))
        func isCrowded(by count: Int, tags: [String]) -> Bool {
            let snapshot = RepositorySnapshot(id: "1", time: 0, tags: tags)
            return BackupCatalog(Array(repeating: snapshot, count: count)).isCrowded
        }
        #expect(!isCrowded(by: 20_000, tags: []) && isCrowded(by: 40_000, tags: []))
        #expect(isCrowded(by: 30_000, tags: [String(repeating: "<", count: 30)]))
    }

    @Test func theLastManifestOfASlowBackupCounts() {
        var last = backup(on: 1, isComplete: true)
        last.edition = 1
        for catalog in [catalog(backup(on: 1), last), catalog(last, backup(on: 1))] {
            #expect(catalog.backups.map(\.isComplete) == [true])
            #expect(catalog.expired(for: 1, now: 9 * day) == (["n1-0"], []))
        }
    }

    @Test func aBackupOfOneAppIsNotTheClustersLatest() throws {
        let catalog = catalog(backup(on: 1, isComplete: true), backup(on: 2, scope: "a"))
        try expectEqual(catalog.backup(at: "").id, "n1")
        try expectEqual(catalog.backup(at: "", of: "a").id, "n2")
    }

    @Test func retentionFollowsTheRulesAndKeepsTheNewestCopyOfEachVolume() {
        var backups = (1...6).map { backup(on: $0, isComplete: $0 <= 3) } + (7...13).map { backup(on: $0, scope: "a") }
        backups[3].volumes = [data: 1]
        let retention = BackupRetention(counts: ["last": 1])
        #expect(retention.kept(of: backups, now: 13 * day) == ["n3", "n4", "n6", "n9", "n10", "n11", "n12", "n13"])
        let later = (70...99).map { backup(on: $0, isComplete: false) }
        #expect(retention.kept(of: backups + later, now: 99 * day) == ["n3", "n4", "n13", "n99"])
        #expect(BackupRetention(counts: ["daily": 2]).kept(of: Array(backups[..<3]), now: 0) == ["n2", "n3"])
    }

    @Test func aHostPathThatIsTooLargeDoesNotAffectRetention() throws {
        let path = try #require(NodePath("n:/srv/media"))
        var backups = (1...8).map { backup(on: $0, isComplete: $0 <= 3) }
        backups[1].hostPaths = [path: 1]
        for index in 3...6 { backups[index].leftOut = [path] }
        // The last backup has failed, and the second has the newest copy of the path.
        #expect(BackupRetention(counts: ["last": 2]).kept(of: backups, now: 8 * day) == ["n2", "n6", "n7", "n8"])
    }
}

struct BackupQueueTests {
    @Test func slowJobsAreOvertakenAndFinishedOnesAreStored() {
        var queue = BackupQueue(count: 5)
        var log: [String] = []
        func step(_ event: (inout BackupQueue) -> Void) {
            event(&queue)
            log.append((queue.startNext().map { "start \($0)" } ?? "") + (queue.takeCheckpoint() ? "store" : ""))
        }
        step { _ in }
        step { $0.markSlow(0) }
        step { $0.finish(1) }
        step { $0.markSlow(1) }
        step { $0.markSlow(2) }
        step { $0.markSlow(3) }
        step { $0.finish(2) }
        step { $0.finish(4) }
        #expect(log == ["start 0", "start 1", "start 2", "", "start 3", "store", "start 4", "store"])
    }
}

struct BackupPreferencesTests {
    @Test func aSetupChangesOnlyWhatItNames() throws {
        var preferences = BackupPreferences()
        try preferences.apply(.with { ($0.options.appendOnly, $0.options.hostPaths) = (true, ["n:/a/", "n:/b"]) })
        try preferences.apply(.with { ($0.options.keep, $0.removeHostPaths) = (["daily": 0, "yearly": 2], ["n:/a"]) })
        #expect(preferences.keep == ["last": 5, "weekly": 4, "monthly": 12, "yearly": 2])
        #expect(preferences.isAppendOnly && preferences.message.hostPaths == ["n:/b"])
        let invalid: [BackupOptions] = [
            .with { $0.schedule = "@addresses" }, .with { $0.keep = ["last": 0] }, .with { $0.keep = ["day": 1] },
            .with { $0.timeLimitSeconds = -1 }, .with { $0.hostPaths = ["/a"] }, .with { $0.hostPaths = ["n:/a/.."] },
        ]
        for options in invalid {
            #expect(throws: StellarError.self) { try preferences.apply(.with { $0.options = options }) }
        }
    }

    @Test func aHostPathThatIsTooLargeIsReportedButNotRetried() {
        let start = 9 * day + 3 * 3600
        var status = BackupStatus(outcomes: [
            .success: BackupOutcome(time: day), .start: BackupOutcome(time: start, count: 1),
            .backup: BackupOutcome(time: start, errors: ["partial"]),
            .leftOut: BackupOutcome(time: start, errors: ["host path n:/srv of a"]),
        ])
        #expect(!status.isBackupDue(now: start + day - 1) && status.isBackupDue(now: start + day))
        #expect(!status.isOverdue(now: start + day) && status.problem(now: start)?.contains("n:/srv") == true)
        status.outcomes[.backup]?.time += day
        #expect(status.problem(now: start + day)?.contains("n:/srv") == false)
    }

    @Test func theScheduleSetsTheDeadlines() {
        // A Sunday.
        let start = 3 * day
        var status = BackupStatus(outcomes: [.setup: BackupOutcome(time: start), .success: BackupOutcome(time: start)])
        status.preferences.schedule = "@weekly"
        #expect(!status.isBackupDue(now: start + 6 * day) && status.isBackupDue(now: start + 7 * day))
        #expect(!status.isOverdue(now: start + 7 * day) && status.isOverdue(now: start + 8 * day))
        status.preferences.schedule = "0 */6 * * *"
        #expect(status.preferences.timeLimit(at: start) == .seconds(3 * 3600))
    }
}
