import StellarAPI
import StellarClient
import StellarCore
import SwiftProtobuf
import Synchronization

/// Records what a move from Docker has added to the cluster, so that a failed move removes that and nothing else.
///
/// Somebody else may deploy the same app or create its volumes at any time during the move.
final class DockerMoveAdditions: Sendable {
    /// How long the removal may take, which includes stopping the replicas.
    private static let removalLimit: Duration = .seconds(120)

    private struct State {
        var imported: Set<VolumeID> = []
        /// The app's volumes when the deploy began; nil until then.
        var volumesBeforeDeploy: Set<VolumeID>?
        /// The version that the deploy left behind; nil unless the cluster has confirmed that it saved the deploy.
        var version: Int?
    }

    private let app: App
    private let state: Mutex<State> = Mutex(State())

    init(to app: App) { self.app = app }

    func record(imported volume: VolumeID) { state.withLock { _ = $0.imported.insert(volume) } }

    func beginDeploy(after volumes: [VolumeID]) { state.withLock { $0.volumesBeforeDeploy = Set(volumes) } }

    /// Records how the deploy ended. The deploy expects a new app, so a version that it saved has replaced no other.
    func record(_ error: DeployError) {
        switch error.outcome {
        case .stopped, .rolledBack, .waitingForNode: state.withLock { $0.version = error.result.version }
        case .failed, .superseded: break
        }
    }

    /// Removes the additions, unless another deploy may be using them. Returns what the user needs to know.
    func remove(by verb: Deploy) async -> [String] {
        let known: State = state.withLock { $0 }
        let name: String = app.name
        do {
            let current: ApplicationApp? = try await verb.withCluster { try await $0.existingApp(name) }
            if let current, Int(current.version) != known.version {
                return [
                    "The deploy of \(name) in the cluster may be somebody else's, so it and its volumes were left as "
                        + "they are. To see it: \(Remedy("history", name))",
                    "If it is this move's, remove it: \(Remedy("rm", name))",
                ]
            }
            try await verb.withClient(limit: Self.removalLimit) { client in
                let volumes: [VolumeVolume] = try await client.volumes.list(.with { $0.names = [name] }).volumes
                if current != nil { try await client.application.delete(name) { _ in } }
                for volume in self.added(among: volumes, known) {
                    _ = try await client.volumes.delete(.with { $0.name = "\(volume)" })
                }
            }
            guard known.volumesBeforeDeploy != nil else { return [] }
            return ["\(name) was removed from the cluster again. Its volumes there are in the trash."]
        } catch {
            guard known.volumesBeforeDeploy != nil else { return [] }
            return ["\(name) may be running in the cluster. To remove it: \(Remedy("rm", name))"]
        }
    }

    /// The imported volumes, and those that the deploy created for its services or its project files.
    private func added(among volumes: [VolumeVolume], _ known: State) -> Set<VolumeID> {
        let ids: [VolumeID] = volumes.compactMap { volume in
            guard let id = VolumeID(volume.id) else { return nil }
            let isNew: Bool = known.volumesBeforeDeploy?.contains(id) == false
            let isNeeded: Bool = volume.use == .inUse || volume.use == .stopped || app.seededVolumes[id] != nil
            return known.imported.contains(id) || isNew && isNeeded ? id : nil
        }
        return Set(ids)
    }
}
