import StellarCore
import StellarStore
import Testing

@testable import StellarState

@Suite struct TableTests {
    private func entry(_ change: StoreChange) -> StoreEntry {
        StoreEntry(change.key, change.value, stamp: StoreStamp(rawValue: 1), origin: "a")
    }

    @Test func backupsLeaveOutTheirOwnCredentials() {
        #expect(!Tables.isBackedUp(Tables.backupSettings.storeKey(.only)))
        #expect(!Tables.isBackedUp(Tables.generatedBackupPassword.storeKey(.only)))
        #expect(Tables.isBackedUp(Tables.backupPreferences.storeKey(.only)))
        #expect(Tables.isBackedUp(Tables.credentials.storeKey("admin/alice/0")))
    }

    @Test func noTableCanReadTheRecordsOfAnother() {
        for (index, table) in Tables.all.enumerated() {
            for other in Tables.all[(index + 1)...] where other.bucket == table.bucket {
                #expect(!table.prefix.hasPrefix(other.prefix) && !other.prefix.hasPrefix(table.prefix))
            }
        }
    }

    @Test(arguments: ["a", "a/b", "a%2Fb", "%"]) func nestedKeysKeepAnyParent(parent: String) {
        let key = NestedKey(parent, "x/y")
        #expect(NestedKey<String>(keyText: key.keyText) == key)
    }

    @Test func malformedValuesAreSkippedAndUnknownMembersIgnored() {
        let table = Tables.nodeTrouble
        let newer = StoreChange(table.storeKey("a"), Array(#"{"reason":"r","since":1,"new":true}"#.utf8))
        #expect(table.row(entry(newer))?.value == NodeTrouble(reason: "r", since: 1))
        #expect(table.row(entry(StoreChange(table.storeKey("a"), [1]))) == nil)
        #expect(table.row(entry(table.delete("a"))) == nil && table.key(of: entry(table.delete("a"))) == "a")
        #expect(Tables.nodeInfo.key(of: entry(newer)) == nil)
    }
}
