import StellarAPI
import StellarOrchestrator
import StellarState

@testable import StellarDaemon
@testable import StellarSimulator

extension Orchestrator {
    /// Runs an admin's dry run.
    func plan(_ request: ApplicationPlanRequest) async throws -> ApplicationPlanResponse {
        try await plan(request, by: .admin)
    }
}
