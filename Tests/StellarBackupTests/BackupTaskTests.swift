import Testing

@testable import StellarBackup

struct BackupTaskTests {
    @Test func wireNamesNeverChange() {
        let kinds: [String] = BackupContext.tasks.map { $0.kind }
        #expect(
            kinds == [
                "TestLocation", "RemoveStaleLocks", "SaveVolumes", "SaveDump", "SaveImages", "RestoreData",
                "TestHostPaths", "SaveHostPath", "SaveHostMounts", "RestoreHostMounts", "DownloadAndSave",
            ]
        )
    }
}
