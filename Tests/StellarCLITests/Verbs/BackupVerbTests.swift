import StellarAPI
import StellarRPC
import StellarRPCProtobuf
import StellarTestKit
import SwiftProtobuf
import Testing

@testable import ClientFakes
@testable import StellarCLI

struct BackupVerbTests {
    @Test func aListOfSeveralSitesHasEachOfThem() {
        var backup = BackupInfo()
        backup.apps = ["shop", "till-berlin", "till-rome"]
        let selected = BackupsList.selection(of: ["till-berlin", "till-rome"], from: backup)
        #expect(selected?.apps == ["till-berlin", "till-rome"])
    }

    @Test(arguments: [["backups", "restore", "shop"], ["rollback", "shop", "--with-data"]], [false, true])
    func onlyNoBackupSkipsTheBackupOfARestore(command: [String], isSkipped: Bool) async throws {
        try await ScriptedDaemon.with { daemon in
            [
                daemon.streaming(StellarMethods.Backups.planRestore, BackupRestoreRequest.self) {
                    (writer: RPCResponseWriter<BackupEvent>) in
                    try await writer.send(.with { ($0.plan.backup, $0.plan.notBackedUp) = ("b1", ["shop"]) })
                },
                daemon.streaming(StellarMethods.Backups.restore, BackupRestoreRequest.self) {
                    (_: RPCResponseWriter<BackupEvent>) in
                },
            ]
        } _: { address, daemon in
            let options = ["--addr", address, "--yes", "--discard-current"] + (isSkipped ? ["--no-backup"] : [])
            await expectEqual(SctlMain.run(arguments: command + options, console: Transcript().console), .ok)
            #expect(daemon.requests.count == 2 && daemon.requests[0].contains("discard_current: true"))
            #expect(daemon.requests.allSatisfy { $0.contains("no_backup") == isSkipped }, "\(daemon.requests)")
        }
    }

    @Test func listShowsOnlyTheNamedApp() async throws {
        var whole = BackupInfo()
        whole.id = "whole"
        whole.apps = ["cache", "shop"]
        whole.parts = ["cache.data", "shop.data"].map { name in BackupPart.with { $0.name = name } }
        whole.omitted = ["cache in volume shop.data (backup_exclude)", "tmp in volume cache.data (backup_exclude)"]
        var single = BackupInfo()
        single.id = "single"
        single.apps = ["shop"]
        single.omitted = [whole.omitted[0]]
        let response = BackupListResponse.with { $0.backups = [whole, single] }
        try await ScriptedDaemon.with { daemon in
            [daemon.unary(StellarMethods.Backups.list) { (_: Google_Protobuf_Empty) in response }]
        } _: { address, _ in
            for name in ["cache", "cache.data"] {
                let transcript = Transcript()
                await expectEqual(transcript.sctl("--addr", address, "backups", "list", name), .ok)
                #expect(transcript.out.contains("\ncache.data ") && transcript.out.contains("leaves out tmp"))
                #expect(!transcript.out.contains("shop") && !transcript.out.contains("single"), "\(transcript.out)")
            }
        }
    }
}
