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
}
