import Logging
import StellarAgent
import StellarCore
import StellarState
import StellarStore
import StellarSystem

/// Brings a rollout to its end: turn after turn, each when the replicas of those before work.
struct RolloutDriver {
    /// How often to look whether replicas work. Their nodes report it within some tenths of a second.
    private static let period = Duration.milliseconds(100)

    private let name: String
    private let command: AppVersion.Write
    private let apps: AppCoordinator
    private let progress: AppCoordinator.Progress
    /// Replicas that do not work are started again first.
    var startsBroken = false
    /// For the replicas that do not change, at the beginning.
    private var occasion: Occasion
    private var gate: RolloutGate
    /// The turn that the nodes have.
    private var shared: (desired: DesiredApp, version: AppVersion)?
    /// Those that have the new form in this turn, without what their nodes report.
    private var replicas: [RolloutGate.Replica] = []
    /// Replicas that could not be started.
    private var failures: [SlotFailure] = []
    /// What the progress says of replicas that do not work yet.
    private var pending: [ContainerID: String] = [:]
    /// Replicas that failed because of their nodes, with these nodes. They change when the nodes are repaired.
    private var deferred: [ContainerID: String] = [:]

    init(
        _ name: String,
        _ command: AppVersion.Write,
        _ apps: AppCoordinator,
        _ occasion: Occasion,
        _ progress: @escaping AppCoordinator.Progress
    ) {
        (self.name, self.command, self.apps, self.occasion, self.progress) = (name, command, apps, occasion, progress)
        gate = RolloutGate(now: apps.reconciler.clock.now)
    }

    /// - Throws: ``AppError`` where the app does not come to be as the command said.
    mutating func run() async throws {
        while let (desired, version) = try await next() {
            let available = Set(await apps.nodes().filter(\.isAvailable).map(\.id))
            let replicas = replicas.filter { available.contains($0.node) && deferred[$0.id] != $0.node }.map {
                replica in
                var replica = replica
                replica.fact = apps.reconciler.store.fact(of: replica.id, on: replica.node)
                return replica
            }
            if startsBroken {
                startsBroken = false
                await start(replicas, of: desired)
            } else if let failure = failures.first(where: { failure in replicas.contains { $0.id == failure.id } }),
                desired.app.service(named: failure.id.service)?.update.onFailure != .proceed
            {
                if await !defers(failure.id, among: replicas) { try await fail(desired, version, failure) }
            } else {
                try await pass(desired, version, replicas)
            }
        }
    }

    /// Has the nodes do what is new in the record.
    ///
    /// - Returns: the rollout as it is now; nil when it is complete.
    private mutating func next() async throws -> (DesiredApp, AppVersion)? {
        while true {
            // A daemon that stops makes replicas fail, which says nothing about them.
            try Task.checkCancellation()
            let book = apps.book.current
            guard let version = book.versions[name], version.command == command, let desired = book.apps[name] else {
                throw superseded(by: book)
            }
            if shared?.version != version {
                failures = await share(desired, version)
                try Task.checkCancellation()
                // The way back has a deadline of its own.
                if shared?.desired.rollbackReason != desired.rollbackReason {
                    gate = RolloutGate(now: apps.reconciler.clock.now)
                }
                (shared, replicas, occasion) = ((desired, version), desired.changed, .noticed)
                continue
            }
            guard let rollout = desired.rollout else {
                if desired.rollbackReason.isEmpty || desired.command == AppCoordinator.undoCommand { return nil }
                throw AppError(.aborted, "\(desired.rollbackReason); \(name) was rolled back")
            }
            guard rollout.state == .running else {
                let reason = rollout.reason.isEmpty ? "" : ": \(rollout.reason)"
                throw AppError(.aborted, "the rollout of \(name) is paused\(reason)")
            }
            return (desired, version)
        }
    }

    private func superseded(by book: AppCache) -> AppError {
        guard let version = book.versions[name] else { return .notFound(name) }
        let command = book.apps[name].map { " (\($0.commandText))" } ?? ""
        return AppError(
            .aborted,
            "a later command\(command) changed \(name) on \(version.origin); its outcome holds"
        )
    }

    private func share(_ desired: DesiredApp, _ version: AppVersion) async -> [SlotFailure] {
        guard let record = apps.reconciler.store.record(of: name), record.version == version else { return [] }
        let plan = AppPlan(from: shared?.desired, to: desired)
        let nodes = Set(plan.steps.filter { shared == nil || $0.action != .keep }.map(\.node))
        let new = Set(replicas.map(\.id))
        let outcome = await apps.apply(record, plan, on: nodes, occasion) { [progress] event in
            var event = event
            if event.state == .deleting, event.message.isEmpty, !new.contains(event.id) { event.message = "old" }
            progress(event)
        }
        // Another node has a later command. Its replicas are not what this rollout waits for, so it ends as soon as this node has
        // that command, too.
        if let newer = outcome.superseded, newer.command != version.command { await apps.catchUp(name) }
        return outcome.failures
    }

    /// Starts replicas that do not run: a person says that they may work now.
    private mutating func start(_ replicas: [RolloutGate.Replica], of desired: DesiredApp) async {
        let broken = replicas.filter { [.known(.failed), .known(.restarting)].contains($0.fact?.state) }.map(\.id)
        let shares = Dictionary(grouping: broken) { desired.assignment[$0] ?? "" }
        failures = await apps.share(shares, progress) { ids, node, progress in
            try await node.restart(ids, progress)
        } unreachable: { id, node in
            SlotProgress(id: id, node: node.id, state: .waiting, message: "not restarted: \(node.standing)")
        }.failures
    }

    /// Begins the next turn where all new replicas work.
    private mutating func pass(
        _ desired: DesiredApp,
        _ version: AppVersion,
        _ replicas: [RolloutGate.Replica]
    ) async throws {
        func report(_ id: ContainerID, _ state: SlotState, _ message: String = "") {
            progress(SlotProgress(id: id, node: desired.assignment[id] ?? "", state: state, message: message))
        }
        switch gate.verdict(replicas, now: apps.reconciler.clock.now) {
        case .wait(let ids):
            for replica in replicas where ids.contains(replica.id) {
                let words = gate.words(replica, now: apps.reconciler.clock.now)
                if pending.updateValue(words, forKey: replica.id) != words { report(replica.id, .starting, words) }
            }
            try await apps.reconciler.clock.sleep(for: Self.period)
        case .passed:
            let unavailable = await apps.nodes().filter { !$0.isAvailable }
            for id in pending.keys.sorted() {
                // Its node may have gone meanwhile.
                let node = unavailable.first { $0.id == desired.assignment[id] }
                report(id, node == nil ? .running : .waiting, node?.whatWaits ?? "")
            }
            pending = [:]
            try await change(desired, version) { input in
                do { return try desired.next(input) } catch { return desired.paused(because: "\(error)") }
            }
        case .failed(let id, let reason):
            guard await !defers(id, among: replicas) else { return }
            let log = replicas.first { $0.id == id }?.fact?.output ?? []
            let node = desired.assignment[id] ?? ""
            progress(SlotProgress(id: id, node: node, state: .failed, message: reason, log: log))
            try await fail(desired, version, SlotFailure(id: id, code: .aborted, reason: reason))
        }
    }

    /// Goes on without a replica that failed on a node without containerd or disk, if one on a sound node tries the new form.
    private mutating func defers(_ id: ContainerID, among replicas: [RolloutGate.Replica]) async -> Bool {
        let store = apps.reconciler.store
        var troubles: [String: String] = [:]
        for node in await apps.nodes() {
            troubles[node.id] = node.isUnfit ? node.reason : store.trouble(of: node.id)?.reason
        }
        guard let node = replicas.first(where: { $0.id == id })?.node, let trouble = troubles[node],
            replicas.contains(where: { $0.id.service == id.service && troubles[$0.node] == nil })
        else { return false }
        deferred[id] = node
        pending[id] = nil
        progress(SlotProgress(id: id, node: node, state: .waiting, message: "it waits for \(node): \(trouble)"))
        return true
    }

    /// Writes the next turn, unless something came between.
    private func change(
        _ desired: DesiredApp,
        _ version: AppVersion,
        _ placing: (PlacementInput) -> DesiredApp
    ) async throws {
        let next = placing(await apps.input(await apps.nodes(), excluding: [], app: name))
        if try await apps.reconciler.commit(turn: next, after: version) == nil { apps.book.refresh(name) }
    }

    /// A new replica does not work.
    private mutating func fail(_ desired: DesiredApp, _ version: AppVersion, _ failure: SlotFailure) async throws {
        failures = []
        let (id, words) = (failure.id, "\(failure.id) does not work: \(failure.reason)")
        // Where the form from before does not work either, a person has to decide.
        let onFailure = desired.app.service(named: id.service)?.update.onFailure
        let isStuck = onFailure == .pause || !desired.rollbackReason.isEmpty
        apps.logger.warning(
            isStuck ? "rollout paused" : "rolling back",
            metadata: ["app": "\(name)", "reason": "\(words)"]
        )
        try await change(desired, version) { input in
            guard !isStuck else { return desired.paused(because: words) }
            do {
                return try desired.rollback(input, broken: [id], because: words)
            } catch {
                return desired.paused(because: "\(words); cannot roll back: \(error)")
            }
        }
    }
}

extension DesiredApp {
    /// The replicas that say whether the new form works. Those of services that stay as they were do not, nor does one whose volumes
    /// are being moved.
    fileprivate var changed: [RolloutGate.Replica] {
        let (old, pinned) = (rollout?.slots ?? [], pinned)
        let former = (rollout?.former ?? []).map { $0.app.pinned(to: $0.images) }
        let changing = pinned.services.filter { service in
            former.contains { $0.service(named: service.name) != service }
        }
        let names = Set(changing.map(\.name) + old.map(\.service))
        var specifications: [String: SpecificationHash] = [:]
        return assignment.entries.compactMap { id, node in
            guard names.contains(id.service), !old.contains(id), !isMovingVolumes(of: id),
                let service = pinned.service(named: id.service)
            else {
                return nil
            }
            let specification = specifications[id.service] ?? SpecificationHash(of: service)
            specifications[id.service] = specification
            return RolloutGate.Replica(id: id, node: node, service: service, specification: specification)
        }
    }
}
