import StellarAPI
import StellarRPC
import StellarRPCProtobuf
import StellarTestKit
import SwiftProtobuf
import Testing

@testable import ClientFakes
@testable import StellarCLI

struct RollbackVerbTests {
    private static let risk = "the new image of shop.db may have migrated the data in its volume"

    private struct Run {
        var status = SctlExit.ok
        var transcript = Transcript()
        /// The requests that would change the app.
        var rollbacks: [String] = []
    }

    /// Runs `sctl rollback shop` without a terminal.
    private func rollBack(_ options: String..., risk: String = risk, hasBackup: Bool = false) async throws -> Run {
        var run = Run()
        try await ScriptedDaemon.with { daemon in
            [
                daemon.unary(StellarMethods.Application.plan) { (request: ApplicationPlanRequest) in
                    ApplicationPlanResponse.with { $0.migrationRisk = request.rollback.name == "shop" ? risk : "" }
                },
                daemon.streaming(StellarMethods.Application.rollback, ApplicationRollbackRequest.self) {
                    (_: RPCResponseWriter<ApplicationProgress>) in
                },
                daemon.streaming(StellarMethods.Backups.planRestore, BackupRestoreRequest.self) {
                    (_: RPCResponseWriter<BackupEvent>) in
                    guard hasBackup else { throw RPCError(.notFound, "no backup") }
                },
            ]
        } _: { address, daemon in
            let console = run.transcript.console
            run.status = await SctlMain.run(arguments: ["-a", address, "rollback", "shop"] + options, console: console)
            run.rollbacks = daemon.requests.filter { $0.hasPrefix("Rollback") }
        }
        return run
    }

    @Test func aRollbackWithoutARiskNeitherAsksNorConsents() async throws {
        let run = try await rollBack(risk: "")
        #expect(run.status == .ok && run.rollbacks == [#"Rollback: name: "shop""#])
    }

    @Test(arguments: [false, true])
    func aRiskWithoutConsentChangesNothing(hasBackup: Bool) async throws {
        let run = try await rollBack(hasBackup: hasBackup)
        #expect(run.status == .conflict && run.rollbacks.isEmpty)
        #expect(run.transcript.error.contains(Self.risk))
        #expect(run.transcript.error.contains("--with-data") == hasBackup)
    }

    @Test func consentIsPassedOn() async throws {
        let run = try await rollBack("--yes")
        #expect(run.status == .ok && run.transcript.error.contains(Self.risk))
        #expect(run.rollbacks == [#"Rollback: name: "shop" allow_migrated_data: true"#])
    }

    @Test func aDryRunReportsTheRisk() async throws {
        let run = try await rollBack("--dry-run", "--yes", "-o", "json")
        #expect(run.status == .ok && run.rollbacks.isEmpty)
        #expect(run.transcript.out.contains(#""migration_risk": "\#(Self.risk)""#))
    }
}
