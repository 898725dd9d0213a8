import StellarAPI
import StellarCore
import StellarPlanning

@testable import StellarOrchestrator
@testable import StellarState

extension CommandRunner {
    /// Runs a command with some of the options of a ``ChangeRequest``.
    @discardableResult
    func run(
        _ command: AppCommand,
        files: [String: [UInt8]] = [:],
        secrets: SecretInput = SecretInput(),
        backsUp: Bool? = nil,
        commit: GitCommit? = nil,
        _ progress: @escaping CommandProgressHandler
    ) async throws -> AppVersion.Write? {
        var request = ChangeRequest(command, by: Requester(role: .admin))
        request.files = files
        request.secrets = secrets
        request.backsUp = backsUp
        request.provenance = Provenance(commit: commit)
        return try await run(request, progress)
    }
}
