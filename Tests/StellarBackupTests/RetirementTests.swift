import StellarCore
import StellarState
import StellarTestKit
import Testing

@testable import StellarBackup

struct RetirementTests {
    /// The backup `bN` has the sequence number N, and was made on day N.
    private func backup(_ number: Int64, series: Int64 = 1, by author: String = "aa", scope: String? = nil) -> [String]
    {
        var backup = BackupCatalog.Backup(
            id: "b\(number)",
            time: day(number),
            series: series,
            isComplete: scope == nil,
            apps: ["a"]
        )
        backup.sequence = number
        backup.author = author
        backup.scope = scope
        return backup.tags
    }

    private func day(_ number: Int64) -> Int64 { number * 86_400 }

    private func catalog(_ backups: [[String]], _ records: Retirement...) -> BackupCatalog {
        let tags = backups + [records.map(\.tag)]
        return BackupCatalog(tags.enumerated().map { RepositorySnapshot(id: "s\($0)", time: 0, tags: $1) })
    }

    /// This exceeds its time limit if the records are searched once for each pair of backups.
    @Test(.timeLimit(.minutes(5))) func manyForgedRecordsDoNotStallMaintenance() {
        let numbers: ClosedRange<Int64> = 1...1500
        let unrelated = numbers.map { Retirement(.node(key: "\($0)"), sequence: 0, time: 0) }
        let records = unrelated + [Retirement(.node(key: "bb"), sequence: 0, time: 0)]
        let catalog = catalog(numbers.map { backup($0, series: $0, by: "bb") } + [records.map(\.tag)])
        #expect(catalog.backups.count == numbers.count && catalog.retirements.count == records.count)
        #expect(catalog.expired(for: .max, now: day(2000)).manifests.isEmpty)
    }

    @Test func aReplacedClusterDoesNotTakeTheLocationBack() throws {
        let successor = day(3) - 1
        let record = Retirement(.clusters(before: successor), sequence: 2, time: successor)
        // The old cluster made b2 while the restore ran.
        let catalog = catalog([backup(1), backup(2), backup(3, series: successor), backup(4)], record)
        #expect(!catalog.isDuplicate(successor))
        #expect(catalog.history(of: successor).map(\.id) == ["b1", "b3"])
        #expect(catalog.history(of: 1).map(\.id) == ["b1", "b2", "b4"])
        for (at, id) in ["": "b3", "1971-01-01": "b3", "b4": "b4"] { try expectEqual(catalog.backup(at: at).id, id) }
        #expect(record.applies(toSeries: 1, key: nil) && !record.applies(toSeries: successor, key: nil))
    }

    @Test func onlyTheRecordOfACopyCanBeOverruled() {
        let fork = Retirement(.fork(series: 1), sequence: 2, time: day(2))
        let record = Retirement(.clusters(before: day(2)), sequence: 2, time: day(2))
        func canOverrule(_ record: Retirement, in catalog: BackupCatalog) -> Bool {
            catalog.canOverrule(record, as: "aa", now: day(9))
        }
        #expect(canOverrule(record, in: catalog([backup(1), backup(3, series: day(2))], fork, record)))
        #expect(!canOverrule(record, in: catalog([backup(1)], record)))
        #expect(!canOverrule(record, in: catalog([backup(1), backup(3, series: day(2), by: "bb")], fork, record)))
        let removal = Retirement(.node(key: "aa"), sequence: 2, time: day(2))
        let highest = Retirement(.clusters(before: 1 << 37 - 1), sequence: 2, time: day(2))
        for other in [removal, highest] { #expect(!canOverrule(other, in: catalog([backup(1)], fork, other))) }
    }

    @Test func aSecondRestoreReplacesTheFirstDespiteItsClock() {
        let catalog = catalog([backup(1)], Retirement(.clusters(before: day(9)), sequence: 2, time: day(9)))
        #expect(catalog.nextSeries(now: day(2)) > day(9))
    }

    /// The first record was written late, and the second is about a node with a slow clock.
    @Test(arguments: [(Int64(9), Int64(2)), (2, 9)])
    func onlyTheLaterBackupsOfARemovedNodeAreLeftOut(sequence: Int64, removal: Int64) {
        let record = Retirement(.node(key: "aa"), sequence: sequence, time: day(removal))
        let catalog = catalog([backup(1), backup(2, by: "bb"), backup(3)], record)
        #expect(catalog.history(of: 1).map(\.id) == ["b1", "b2"])
    }

    @Test func abandonedBackupsDisplaceNothingAndRecordsNeverExpire() {
        let catalog = catalog((1...500).map { backup($0) }, Retirement(.node(key: "aa"), sequence: 2, time: day(1)))
        #expect(catalog.expired(for: 1, now: day(500)) == ([], []))
    }

    @Test func backupsOfOneAppAddToTheLatestClusterBackup() throws {
        let catalog = catalog([backup(1), backup(2), backup(3, scope: "a"), backup(4, scope: "a")])
        let chosen = try catalog.backup(at: "")
        #expect(chosen.id == "b2")
        for (selection, sequence, newest) in [
            ("", Int64(5), "b4"), ("", 4, "b3"), ("1970-01-04", 5, "b3"), ("b2", 5, "b2"),
        ] {
            let sources = catalog.sources(for: chosen, selection: selection, before: sequence)
            #expect(sources.first?.id == newest && sources.last?.id == "b1")
        }
    }

    @Test(arguments: [
        "retired=node:run this:1:1", "retired=clusters:9223372036854775807:1:1", "retired=node:aa:1:-1", "retired=",
    ])
    func malformedRecordsAreIgnored(tag: String) { #expect(Retirement(tag: tag) == nil) }
}

struct RetirementChecksTests {
    private func waits(_ checks: inout RetirementChecks, at times: Int64..., isIsolated: Bool = false) -> [Int64] {
        times.map { checks.patience(upTo: .seconds(15), isIsolated: isIsolated, now: $0).components.seconds }
    }

    @Test func storageThatHangsDelaysACommandOnlyOnce() {
        var checks = RetirementChecks()
        #expect(waits(&checks, at: 0, 5, 15, 59, 60) == [15, 10, 0, 0, 15])
    }

    @Test func aReadThatFailedAtBootIsRepeatedForTheFirstChange() {
        var checks = RetirementChecks()
        checks.finish(succeeded: false, now: 0)
        #expect(waits(&checks, at: 3) == [15])
        checks.finish(succeeded: false, now: 4)
        #expect(waits(&checks, at: 5) == [0])
    }

    @Test func onlyAnIsolatedOrSuspendedNodeAsksAgain() {
        var checks = RetirementChecks()
        checks.finish(succeeded: true, now: 0)
        #expect(waits(&checks, at: 1, 305) == [0, 0])
        #expect(waits(&checks, at: 1, 305, isIsolated: true) == [0, 15])
        #expect(waits(&checks, at: 3600) == [15])
    }
}
