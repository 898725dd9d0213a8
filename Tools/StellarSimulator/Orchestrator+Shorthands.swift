import StellarCore
import StellarOrchestrator
import StellarState

/// Shorthands that run commands as the API handlers do, for scripts and tests.
extension Orchestrator {
    @discardableResult
    func create(
        _ app: App,
        keepingScaleOf services: Set<String> = [],
        _ progress: @escaping ProgressHandler
    ) async throws -> AppVersion.Write? {
        try await commands.run(.deploy(app, keepingScaleOf: services), progress)
    }

    @discardableResult
    func scale(
        _ name: String,
        to replicas: Int,
        _ progress: @escaping ProgressHandler
    ) async throws -> AppVersion.Write? {
        try await commands.run(.scale(name, replicas: replicas), progress)
    }

    @discardableResult
    func delete(_ name: String, _ progress: @escaping ProgressHandler) async throws -> AppVersion.Write? {
        try await commands.run(.delete(name), progress)
    }

    func rollout(_ name: String, _ change: AppCommand.RolloutChange, _ progress: @escaping ProgressHandler) async throws
    {
        try await commands.run(.rollout(name, change), progress)
    }

    func rollback(_ name: String, to id: String, _ progress: @escaping ProgressHandler) async throws {
        try await commands.run(commands.rollbackCommand(for: name, to: id), progress)
    }
}
