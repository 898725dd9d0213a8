package import FoundationEssentials
package import StellarAPI
import StellarCore
package import StellarState
import SwiftProtobuf

/// Work that must run on a particular node, because that node has the data.
protocol BackupTask: Sendable, Codable {
    associatedtype Output: Sendable, Codable

    /// The task's name on the wire. Never change it, because nodes of other versions use it too.
    static var kind: String { get }

    /// Runs on the chosen node. The task may come from another node, so this validates its fields.
    func run(in session: BackupSession) async throws -> Output
}

extension BackupSession {
    /// Runs a task here or on another node, and reports its progress. Fails if that node is lost.
    func perform<Work: BackupTask>(_ task: Work, on node: String) async throws -> Work.Output {
        guard node != context.own else { return try await task.run(in: self) }
        try await context.waitWhileInDoubt { $0.id == node }
        var request = PeerBackupTask()
        let location = repository.location
        request.storage = .with {
            ($0.url, $0.password, $0.credentials) = (location.url, location.password, location.credentials)
        }
        request.kind = Work.kind
        request.json = try JSONEncoder().encode(task)
        let result = try await context.cluster.perform(request, on: node, by: requester, report: report)
        return try JSONDecoder().decode(Work.Output.self, from: result)
    }
}

extension BackupContext {
    static let tasks: [any BackupTask.Type] = [
        TestLocation.self, RemoveStaleLocks.self, SaveVolumes.self, SaveDump.self, SaveImages.self, RestoreData.self,
        TestHostPaths.self, SaveHostPath.self, SaveHostMounts.self, RestoreHostMounts.self, DownloadAndSave.self,
    ]

    /// Runs a task for another node, and returns its output as JSON.
    package func perform(
        _ request: PeerBackupTask,
        by requester: Requester,
        report: @escaping BackupReporter
    ) async throws -> Data {
        guard let type = Self.tasks.first(where: { $0.kind == request.kind }), request.json.count <= 2 << 20,
            let task = try? JSONDecoder().decode(type, from: request.json)
        else {
            throw StellarError(
                .invalidArgument,
                "\(own) does not understand the request; run: \(Remedy("cluster", "upgrade"))"
            )
        }
        return try JSONEncoder().encode(
            await task.run(in: session(at: BackupLocation(request.storage), for: requester, report: report))
        )
    }
}

extension BackupLocation {
    init(_ storage: BackupStorage) {
        self.init(url: storage.url, password: storage.password, credentials: storage.credentials)
    }
}
