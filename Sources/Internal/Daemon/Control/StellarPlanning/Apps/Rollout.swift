package import StellarCore

/// The move of an app to its release: the replicas that still run an older one, and the services that must wait.
///
///     starting, restoring ─────────────────────┐
///     updating ───────────▶ rollingBack ───────┼─▶ stopping
///         └────────────────────────────────────┘
///
/// Each arrow is a failure. Every phase ends by itself, and none leads back.
package struct Rollout: Sendable, Hashable, Codable {
    package enum Phase: Sendable, Hashable, Codable {
        /// The app's first deploy, which has nothing to go back to.
        case starting
        /// These services start on restored data, so there is no way back either.
        case restoring(services: Set<String>)
        /// A deploy or a requested rollback, which can still return to the first of ``Rollout/former``.
        case updating(Update)
        case rollingBack(DeployFailure)
        /// Services that are partly updated finish their update, except those in `failed`, which stay as they are.
        case stopping(DeployFailure, failed: Set<String>)

        // Without these keys, the JSON would name each unlabeled value `_0`.
        private enum UpdatingCodingKeys: String, CodingKey { case _0 = "update" }
        private enum RollingBackCodingKeys: String, CodingKey { case _0 = "failure" }
        private enum StoppingCodingKeys: String, CodingKey {
            case _0 = "failure"
            case failed
        }

        package var failure: DeployFailure? {
            switch self {
            case .starting, .restoring, .updating: nil
            case .rollingBack(let failure), .stopping(let failure, _): failure
            }
        }
    }

    package struct Update: Sendable, Hashable, Codable {
        /// Whether the command is `sctl rollback`.
        @OmittedIfEmpty package var isRollback = false
        /// Whether the services, networks and aliases that only ``Rollout/former`` has are gone.
        @OmittedIfEmpty package var isRetired = false
        /// The services with the restart policy `on-failure` that ran steadily before the deploy. A new version of one fails
        /// if it exits, even with status 0.
        @OmittedIfEmpty package var longRunning: Set<String> = []
        /// The ``Release/ID/number`` of the first in the series of unfinished deploys that this deploy has replaced; nil if
        /// there was none. See ``DesiredApp/start(from:)``.
        var unfinishedSince: Int?

        package init(isRollback: Bool = false) { self.isRollback = isRollback }
    }

    /// An older release, and the replicas that still run it.
    struct Source: Sendable, Hashable, Codable {
        var release: Release
        var slots: Set<ContainerID>

        private enum CodingKeys: String, CodingKey {
            case release
            case slots = "replicas"
        }

        init(_ release: Release, slots: Set<ContainerID> = []) {
            self.release = release
            self.slots = slots
        }
    }

    /// The progress of a service that is waiting for its dependencies or its ``Service/deployRuns``. Until the stage ends, none
    /// of the service's replicas start or change.
    package struct Stage: Sendable, Hashable, Codable {
        /// Whether the service has no replicas yet.
        package var isNew: Bool
        /// The indexes of the service's ``Service/deployRuns`` that have not succeeded yet.
        package var steps: [Int]
        /// The request to run the first of ``steps``; nil while the service waits for its dependencies.
        package var run: Run?

        package init(isNew: Bool, steps: [Int]) {
            self.isNew = isNew
            self.steps = steps
        }
    }

    /// Asks a node for a ``JobRun``.
    package struct Run: Sendable, Hashable, Codable {
        /// Identifies the request, so that it runs only once even if another node takes over the rollout.
        package var id: String
        /// The replica whose volumes the run mounts.
        package var replica: ContainerID
        package var node: String

        package init(id: String, replica: ContainerID, node: String) {
            self.id = id
            self.replica = replica
            self.node = node
        }
    }

    package var phase: Phase
    /// The releases being replaced. A rollback returns to the first one, even if no replica runs it any more.
    ///
    /// To learn what a replica runs, use ``DesiredApp/replica(_:)``.
    var former: [Source]
    /// The services that are waiting, by name.
    @OmittedIfEmpty package var stages: [String: Stage] = [:]
    /// The new replicas that get no visitors beside the old ones, because they have yet to answer on their URLs and ports.
    @OmittedIfEmpty package var untested: Set<ContainerID> = []
    /// The URLs and published ports that did not work before the deploy. They do not count against it.
    @OmittedIfEmpty package var failingRoutes: Set<String> = []
    /// The project's files that the nodes of their volumes have yet to fetch.
    @OmittedIfEmpty package var seeds: [StoredSeed] = []
    /// The backup that has yet to be made, because the app's nodes were offline.
    package var backup: DeployBackup?

    init(_ phase: Phase, former: [Source] = []) {
        self.phase = phase
        self.former = former
    }

    /// The data of the phase `updating`; nil in the others.
    package var update: Update? { if case .updating(let update) = phase { update } else { nil } }

    /// Whether the ``seeds`` or the ``backup`` are still to come. Until then, every changed service waits in its stage.
    package var isPreparing: Bool { backup != nil || !seeds.isEmpty }

    /// Whether the app had no working release before this rollout.
    package var isFirstStart: Bool { phase == .starting || restored != nil }

    /// The data of the phase `restoring`; nil in the others.
    var restored: Set<String>? { if case .restoring(let services) = phase { services } else { nil } }

    /// The release that the app had before the command.
    package var base: Release? { isFirstStart ? nil : former.first?.release }

    /// The replicas that have not been updated yet.
    var slots: Set<ContainerID> { former.reduce(into: []) { $0.formUnion($1.slots) } }

    /// Whether a service has replicas left to update.
    package func isChanging(_ service: String) -> Bool {
        former.contains { $0.slots.contains { $0.service == service } }
    }

    /// Removes replicas from the old releases, because the rollout has updated or deleted them.
    mutating func release(_ slots: some Sequence<ContainerID>) {
        for index in former.indices { former[index].slots.subtract(slots) }
    }
}
