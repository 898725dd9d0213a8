import StellarAPI
import StellarRPC
import StellarRPCProtobuf
import StellarTestKit
import SwiftProtobuf
import Testing

@testable import StellarCLI

struct BackupVerbTests {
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

    /// Version 0.4.0 has only `Restore`, and would take a plan or an undo for a restore of the latest backup.
    @Test(arguments: ["--dry-run", "--undo", "--discard-current"], [false, true])
    func anOlderNodeRestoresNothing(flag: String, isSecured: Bool) async throws {
        let denial =
            "your role (admin) does not allow this; it requires the node role. Only nodes have that role. "
            + "(API method: Backups/PlanRestore)"
        try await ScriptedDaemon.with { daemon in
            let restore = daemon.accepts(StellarMethods.Backups.restore, BackupRestoreRequest.self)
            let plan = daemon.unary(StellarMethods.Backups.planRestore) { (_: BackupRestoreRequest) -> BackupEvent in
                throw RPCError(.permissionDenied, denial)
            }
            return isSecured ? [restore, plan] : [restore]
        } _: { address, daemon in
            let transcript = Transcript()
            await expectEqual(transcript.sctl("--addr", address, "backups", "restore", "shop", "--yes", flag), .failure)
            #expect(transcript.error.contains("run sctl cluster upgrade"), "\(transcript.error)")
            #expect(!daemon.requests.contains { $0.hasPrefix("Restore") })
        }
    }
}
