import StellarAPI
import StellarBackup
import StellarCore
import StellarOrchestrator
import StellarPlanning
import StellarState

extension Requester {
    /// The user for whom all shorthands act.
    static let admin = Requester(role: .admin)
}

extension ChangeRequest {
    init(_ command: AppCommand) { self.init(command, by: .admin) }
}

extension CommandRunner {
    @discardableResult
    func run(_ command: AppCommand, _ progress: @escaping CommandProgressHandler) async throws -> AppVersion.Write? {
        try await run(command, by: .admin, progress)
    }
}

extension CommandProgress {
    /// The event, if it is about a replica.
    var ofReplica: SlotProgress? { if case .replica(let event) = self { event } else { nil } }
}

extension OrchestratorContext {
    private struct ScriptedBackups: AppBackups {
        let body: @Sendable () async throws -> String

        func backUp(_ app: String, only volumes: [VolumeID]?, note: (String) -> Void) async throws -> String {
            try await body()
        }
    }

    /// Replaces the backups before deploys with `body`, which returns a backup's id.
    func backUpApps(with body: @escaping @Sendable () async throws -> String) { connect(ScriptedBackups(body: body)) }
}

extension SecretCommands {
    func set(_ name: String, of app: String, to value: [UInt8], replaces: Bool) async throws -> AppCommand? {
        try await set(name, of: app, to: value, replaces: replaces, by: .admin)
    }

    func delete(_ name: String, of app: String) async throws { try await delete(name, of: app, by: .admin) }
}

extension BackupCoordinator {
    func backUp(report: @escaping BackupReporter) async throws { try await backUp(by: .admin, report: report) }

    func backUp(_ request: BackupRunRequest, report: @escaping BackupReporter) async throws {
        try await backUp(request, by: .admin, report: report)
    }

    func planRestore(_ request: BackupRestoreRequest, report: @escaping BackupReporter) async throws {
        try await planRestore(request, by: .admin, report: report)
    }

    func restore(_ request: BackupRestoreRequest, report: @escaping BackupReporter) async throws {
        try await restore(request, by: .admin, report: report)
    }
}

/// Shorthands that run commands as the API handlers do, for scripts and tests.
extension Orchestrator {
    var volumes: VolumeCommands { volumes(for: .admin) }

    @discardableResult
    func create(
        _ app: App,
        keepingScaleOf services: Set<String> = [],
        _ progress: @escaping CommandProgressHandler
    ) async throws -> AppVersion.Write? {
        try await commands.run(.deploy(app, keepingScaleOf: services), progress)
    }

    @discardableResult
    func scale(
        _ name: String,
        to replicas: Int,
        _ progress: @escaping CommandProgressHandler
    ) async throws -> AppVersion.Write? {
        try await commands.run(.scale(name, replicas: replicas), progress)
    }

    @discardableResult
    func delete(_ name: String, _ progress: @escaping CommandProgressHandler) async throws -> AppVersion.Write? {
        try await commands.run(.delete(name), progress)
    }

    /// Rolls back even if the data may have been migrated, unless `confirms` is false.
    @discardableResult
    func rollback(
        _ name: String,
        to id: String,
        confirms: Bool = true,
        _ progress: @escaping CommandProgressHandler
    ) async throws -> AppVersion.Write? {
        var request = ChangeRequest(try await rollbacks.command(for: name, to: id))
        request.allowsMigratedData = confirms
        return try await commands.run(request, progress)
    }
}
