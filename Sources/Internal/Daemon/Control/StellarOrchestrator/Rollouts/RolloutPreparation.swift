import StellarCore
import StellarPlanning
import StellarState
import StellarSystem

/// Runs the first steps of a rollout whose command could not reach the app's nodes: it delivers the project's files, and then
/// makes the backup. No replica changes until both are done.
struct RolloutPreparation: Sendable {
    enum Outcome: Sendable {
        /// Everything is done. The value is the id of the backup, if one was made.
        case finished(backup: String?)
        /// A link is down. The value is the reason, as a clause.
        case waiting(String)
        /// The deploy must end, for this reason.
        case failed(String)
    }

    let desired: DesiredApp
    let context: OrchestratorContext
    let progress: CommandProgressHandler

    func run() async throws -> Outcome {
        for seed in desired.rollout?.seeds ?? [] {
            if let outcome = try await deliver(seed) { return outcome }
        }
        guard let backup = desired.rollout?.backup else { return .finished(backup: nil) }
        let name: String = desired.name
        do {
            // Every role can read why a rollout has failed.
            let id = try await context.make(backup, of: name, running: desired.unprepared, for: .restricted, progress)
            return .finished(backup: id)
        } catch let error as AppError {
            if await isLinkDown() { return .waiting("it cannot be backed up while its link is down") }
            return backup.ending(of: name, after: error.message, progress).map(Outcome.failed) ?? .finished(backup: nil)
        }
    }

    /// - Returns: nil if the volume has the seed.
    private func deliver(_ seed: StoredSeed) async throws -> Outcome? {
        let user = desired.assignment.entries.first { desired.app.isVolume(seed.volume, tiedTo: $0.slot) }
        guard let home = desired.volumes.primary(of: seed.volume)?.node ?? user?.node else { return nil }
        guard let node = await context.nodes().first(where: { $0.id == home && $0.isAvailable }) else {
            return .waiting("\(home) is unreachable")
        }
        let replica: ContainerID = user?.slot ?? ContainerID(app: desired.name, service: seed.volume.name, replica: 0)
        let slot: Slot = Slot(id: replica, service: Service(name: replica.service, image: seed.image))
        do {
            if let failure = try await context.agent(of: node).prepare([slot], { _ in }).failures.first {
                throw StellarError(failure.code, failure.reason)
            }
            try await VolumeDispatcher(context: context, requester: .daemon)
                .perform(.add(seed: seed), [seed.volume], on: home) { _ in }
            return nil
        } catch  where !Task.isCancelled {
            let cause: StellarError = StellarError(of: error)
            let isSourceAway: Bool = await !context.members().withoutSites(otherThan: desired.app.site?.name)
                .allSatisfy(\.isAvailable)
            guard cause.isOutage || cause.code == .notFound && isSourceAway else {
                return .failed("\(desired.name) was not changed, because \(cause.message)")
            }
            return .waiting("the files of volume \(seed.volume) have not arrived: \(cause.message)")
        }
    }

    /// Whether the app's nodes and the rest of the cluster cannot reach each other. Gossip may not have noticed yet.
    private func isLinkDown() async -> Bool {
        let own: Set<String> = Set(desired.assignment.entries.map(\.node))
        let far: [NodeView] = await context.members().filter { own.contains($0.id) != own.contains(context.node.id) }
        guard far.contains(where: \.isAvailable) else { return !far.isEmpty }
        return await context.scheduler.isSilent(Set(far.map(\.id)))
    }
}

extension OrchestratorContext {
    /// Records in all volumes of an app that a service's job or `pre_start` steps have succeeded.
    ///
    /// A node that misses this reports the step as due, so that the next deploy runs it again.
    func recordStep(of service: String, in desired: DesiredApp) async {
        guard let step = desired.step(of: service) else { return }
        let claims: [VolumeClaim] = cache.volumeCatalog(of: desired.name).claims.filter(\.hasData)
        let dispatcher: VolumeDispatcher = VolumeDispatcher(context: self, requester: .daemon)
        await withTaskGroup(of: Void.self) { group in
            for case (let node?, let own) in Dictionary(grouping: claims, by: \.node).sorted(by: {
                $0.key ?? "" < $1.key ?? ""
            }) {
                let volumes: [VolumeID] = Array(Set(own.map(\.volume)).sorted().prefix(VolumeRequest.maximumVolumes))
                group.addTask { try? await dispatcher.perform(.record(step: step), volumes, on: node) { _ in } }
            }
        }
    }
}
