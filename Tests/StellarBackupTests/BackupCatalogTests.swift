import StellarCore
import StellarState
import StellarTestKit
import Testing

@testable import StellarBackup

private let day: Int64 = 86_400
/// 2027-01-01T03:00:00Z.
private let night: Int64 = 1_798_772_400

struct BackupCatalogTests {
    /// The manifest and the one part of a backup.
    private func snapshots(
        on number: Int64,
        series: Int64 = 1,
        sequence: Int64 = 0,
        apps: Set<String> = ["a", "b"]
    ) -> [ResticRepository.Snapshot] {
        let (id, time) = ("n\(number)", night + number * day)
        let backup = BackupCatalog.Backup(
            id: id,
            time: time,
            series: series,
            isComplete: apps == ["a", "b"],
            apps: apps,
            parts: ["p\(id)"],
            sequence: sequence
        )
        return [
            .init(id: "m\(id)", time: time, tags: backup.tags),
            .init(id: "p\(id)", time: time, tags: [BackupCatalog.tag(of: id)]),
        ]
    }

    @Test func choosesByIDTimeAndApp() throws {
        let catalog = BackupCatalog(snapshots(on: 0) + snapshots(on: 1) + snapshots(on: 2, apps: ["a"]))
        let choices = [
            "": "n2", "n0": "n0", "2027-01-02": "n1", "2027-01-02 02:59": "n0", "2027-01-02T03:00:00Z": "n1",
            "2027-01-02T04:00:00+02:00": "n0",
        ]
        for (at, id) in choices { try expectEqual(catalog.backup(at: at).id, id, "\(at)") }
        try expectEqual(catalog.backup(at: "", of: "b").id, "n1")
        for at in ["n2", "2026-12-31", "2027-13-01", "yesterday", "----------"] {
            #expect(throws: StellarError.self) { try catalog.backup(at: at, of: "b") }
        }
    }

    @Test func aYearOfFailuresKeepsTheLastGoodData() throws {
        var stored = [ResticRepository.Snapshot(id: "foreign", time: 0, tags: [])]
        for number in Int64(0)..<800 {
            stored += snapshots(on: number, apps: number < 400 ? ["a", "b"] : number == 400 ? ["b"] : ["a"])
            let (manifests, parts) = BackupCatalog(stored).expired(for: 1, now: night + number * day)
            stored.removeAll { manifests.contains($0.id) || parts.contains($0.id) }
        }
        let catalog = BackupCatalog(stored)
        #expect(catalog.broken.isEmpty && stored[0].id == "foreign")
        #expect(stored.count == 2 * catalog.backups.count + 1 && catalog.backups.count < 47)
        try expectEqual(catalog.backup(at: "", of: "b").id, "n400")
        #expect(catalog.backups.last(where: \.isComplete)?.id == "n399")
        #expect(catalog.backups[0].time < night + 100 * day)
    }

    @Test func newVolumeNamesDoNotKeepAnAppsBackups() {
        let backups = (0...20).map { (number: Int) in
            var backup = BackupCatalog.Backup(
                id: "\(number)",
                time: night,
                series: 1,
                isComplete: number == 0,
                apps: ["a"]
            )
            backup.scope = number == 0 ? nil : "a"
            backup.volumes[VolumeID(app: "a", name: "v\(number)")] = 1
            return backup
        }
        #expect(BackupRetention().kept(of: backups, now: night) == ["0", "16", "17", "18", "19", "20"])
        #expect(keptAMonthLater(of: backups) == ["0", "20"])
    }

    /// Adds a partial backup of the cluster on each of 30 days, and returns which of the given ones are kept after those.
    private func keptAMonthLater(of backups: [BackupCatalog.Backup], needed: Set<String> = []) -> Set<String> {
        let later = (1...30).map {
            BackupCatalog.Backup(id: "day \($0)", time: night + $0 * day, series: 1, isComplete: false, apps: [])
        }
        let kept = BackupRetention().kept(of: backups + later, now: night + 31 * day, needed: needed)
        return kept.intersection(backups.map(\.id))
    }

    @Test func theBackupsBeforeRestoresAreAllKeptForAMonthAndDisplaceNothing() {
        let backups = (1...12).map { (number: Int) in
            var backup = BackupCatalog.Backup(id: "\(number)", time: night, series: 1, isComplete: false, apps: ["a"])
            (backup.scope, backup.beforeRestore) = ("a", number > 5 ? "a" : nil)
            return backup
        }
        #expect(BackupRetention().kept(of: backups, now: night).count == 12)
        // The clock has jumped.
        #expect(BackupRetention().kept(of: backups, now: night + 400 * day).count == 12)
        #expect(keptAMonthLater(of: backups) == [])
    }

    @Test func theBackupThatARollbackNeedsIsKept() {
        let backups = (1...9).map { (number: Int) in
            var backup = BackupCatalog.Backup(id: "\(number)", time: night, series: 1, isComplete: false, apps: ["a"])
            backup.scope = "a"
            return backup
        }
        let needed: Set = ["2", "deleted"]
        #expect(BackupRetention().kept(of: backups, now: night, needed: needed) == ["2", "5", "6", "7", "8", "9"])
        #expect(keptAMonthLater(of: backups, needed: needed) == ["2"])
    }

    @Test func backupsFromAWrongClockDoNotDisplaceLaterOnes() throws {
        var stored: [ResticRepository.Snapshot] = []
        for month in Int64(1)...12 { stored += snapshots(on: month * 30, sequence: month) }
        stored += snapshots(on: 0, sequence: BackupCatalog(stored).nextSequence)
        let catalog = BackupCatalog(stored)
        try expectEqual(catalog.backup(at: "").id, "n0")
        #expect(catalog.expired(for: 1, now: night).manifests == ["mn30"])
        #expect(!catalog.isDuplicate(catalog.nextSeries(now: night)))
    }

    @Test func aDamagedManifestIsNotSilentlySkipped() throws {
        let catalog = BackupCatalog(snapshots(on: 0) + [snapshots(on: 1)[1]], hasDamage: true)
        let error = #expect(throws: StellarError.self) { try catalog.backup(at: "") }
        #expect(error?.message.hasSuffix("--at n0") == true)
        try expectEqual(catalog.backup(at: "n0").id, "n0")
        #expect(catalog.expired(for: 1, now: night + 9 * day).parts.isEmpty)
    }

    @Test func aBackupWithoutAFormatIsNeitherReadNorDeleted() {
        var old = snapshots(on: 0)
        old[0].tags.removeAll { $0.hasPrefix("format=") }
        let catalog = BackupCatalog(old + snapshots(on: 1))
        #expect(catalog.backups.map(\.id) == ["n1"] && catalog.unsupported == ["n0"])
        #expect(catalog.expired(for: 1, now: night + 999 * day) == ([], []))
    }

    @Test func aBackupInALaterFormatIsListedButNotDeleted() {
        var newer = snapshots(on: 0)
        newer[0].tags = newer[0].tags.map { $0.hasPrefix("format=") ? "format=2" : $0 }
        let catalog = BackupCatalog(newer + snapshots(on: 1))
        #expect(catalog.backups.map(\.isTooNew) == [true, false])
        let expired = catalog.expired(for: 1, now: night + 999 * day, retention: .init(counts: ["last": 1]))
        #expect(expired == ([], []))
    }

    @Test func anInterruptedBackupDoesNotCount() {
        let catalog = BackupCatalog([snapshots(on: 0)[1]])
        #expect(catalog.backups.isEmpty && catalog.expired(for: 1, now: night + day).parts.isEmpty)
        #expect(catalog.expired(for: 1, now: night + 4 * day).parts == ["pn0"])
        #expect(BackupCatalog([snapshots(on: 0)[0]]).broken.count == 1)
    }

    @Test func aCopyOfALiveClusterDoesNotDisplaceItsBackups() throws {
        let copy = (2...20).flatMap { snapshots(on: $0, series: night + 1) }
        try expectEqual(BackupCatalog(snapshots(on: 0) + copy).backup(at: "").id, "n20")
        let catalog = BackupCatalog(snapshots(on: 0) + snapshots(on: 1) + copy)
        #expect(catalog.isDuplicate(night + 1))
        try expectEqual(catalog.backup(at: "").id, "n1")
        #expect(catalog.expired(for: 1, now: night + 30 * day) == ([], []))
    }

    @Test func eachClusterRestoresAppsFromItsOwnHistory() throws {
        let stored = snapshots(on: 0) + snapshots(on: 1, series: night + 1, apps: ["a"])
        try expectEqual(BackupCatalog(stored).backup(at: "", of: "a", for: 1).id, "n0")
        let revived = BackupCatalog(stored + snapshots(on: 2))
        try expectEqual(revived.backup(at: "", of: "a", for: night + 1).id, "n1")
        try expectEqual(revived.backup(at: "", of: "b", for: night + 1).id, "n0")
    }
}

struct BackupScheduleTests {
    /// The minutes after setup at which backups start, for two days.
    private func starts(succeeding: Bool) -> [Int64] {
        var status = BackupStatus(outcomes: [.setup: BackupOutcome(time: night)])
        return (0...2880).filter { minute in
            let now = night + minute * 60
            guard status.isBackupDue(now: now) else { return false }
            status.outcomes[.start] = BackupOutcome(time: now, count: (status.outcomes[.start]?.count ?? 0) + 1)
            if succeeding { status.outcomes[.success] = BackupOutcome(time: now) }
            return true
        }
    }

    @Test func runsNightlyAndRetriesWithBackoff() {
        #expect(starts(succeeding: true) == [10, 1440, 2880])
        #expect(starts(succeeding: false).starts(with: [10, 25, 55, 115, 235, 475, 955]))
    }

    @Test func silenceAndWrongClocksAreNoticed() {
        var status = BackupStatus(outcomes: [.setup: BackupOutcome(time: night), .success: BackupOutcome(time: night)])
        #expect(status.problem(now: night + day) == nil && !status.isMaintenanceDue(now: night + day))
        status.outcomes[.start] = BackupOutcome(time: night + day)
        #expect(status.isBackupDue(now: night + day + 3600) && status.isMaintenanceDue(now: night + day + 3600))
        status.outcomes[.start] = nil
        #expect(status.problem(now: night + 2 * day) != nil)
        status.outcomes[.success]?.time = .max
        #expect(status.isBackupDue(now: night + day) && status.isOverdue(now: night + 2 * day))
    }
}

extension BackupCatalog {
    /// The newest candidate that has all of an app.
    func backup(at: String, of app: String, for series: Int64? = nil) throws -> Backup {
        guard let backup = try candidates(at: at, for: series).last(where: { $0.apps.contains(app) }) else {
            throw StellarError(.notFound, "no candidate has \(app)")
        }
        return backup
    }
}
