import StellarCore
import StellarPlanning
import StellarState
import StellarStore
import StellarSystem

/// Has nodes perform operations on their volumes, and start the replicas that have followed a volume.
struct VolumeDispatcher: Sendable {
    let context: OrchestratorContext
    let requester: Requester

    func perform(
        _ action: VolumeRequest.Action,
        _ volumes: [VolumeID],
        on node: String,
        _ progress: @escaping VolumeProgressHandler
    ) async throws {
        let app = volumes[0].app
        let request = VolumeRequest(action, volumes, known: context.cache.volumeCatalog(of: app))
        do {
            let entries = try await context.agent(of: try await context.availableNode(node)).perform(
                request,
                by: requester,
                progress
            )
            try? await context.witnesses.publishing(app) { try await context.store.take(entries) }
            context.cache.refresh(app)
        } catch let error as NodeUnreachable {
            throw AppError(
                .unavailable,
                "lost contact with \(node), so the outcome is unknown: \(error.reason.message). To see which node has the data: "
                    + "\(Remedy("volumes", "list", app))"
            )
        } catch {
            throw AppError(of: error)
        }
    }

    /// After volumes have changed nodes, waits until their replicas run on `outcome.node` and are removed from the old
    /// nodes.
    ///
    /// - Parameter reports: the volumes' reports from before the change, which name the old nodes.
    func start(
        _ outcome: VolumeCommands.Outcome,
        leaving reports: [VolumeReport]
    ) async throws -> VolumeCommands.Outcome {
        let app = outcome.volumes[0].app
        guard let desired = context.cache.current.apps[app], let records = context.store.records(of: app) else {
            return outcome
        }
        let slots = desired.slots(using: outcome.volumes)
        let nodes = Set(reports.compactMap(\.primary?.node) + [outcome.node])
        let plan = AppPlan(from: nil, to: desired)
        let result = await context.dispatcher.apply(records, plan, on: nodes, .noticed, by: requester) { _ in }
        if let error = SlotFailure.error(
            result.failures.filter { failure in slots.contains { $0.id == failure.id } },
            withLog: true
        ) {
            throw AppError(error.code, "volume \(outcome.volumes[0]) is on \(outcome.node) now, but \(error.message)")
        }
        var outcome = outcome
        let node = await context.nodes().filter { $0.id == outcome.node }.map { Node(id: $0.id, labels: $0.labels) }
        for service in Set(
            slots.filter { Placement.candidates(for: $0.service, among: node).isEmpty }.map(\.id.service)
        ).sorted() {
            outcome.notes.append(
                "the app file does not allow \(app).\(service) on \(outcome.node); update the file to match"
            )
        }
        outcome.notes += node.flatMap { desired.notesOnSplit(afterMoving: slots, to: $0) }
        return outcome
    }

    /// Finds out which seeded volumes the containers have written to, before a deploy of `app` relies on that.
    func inspectSeededVolumes(of app: App, in snapshot: AppSnapshot) async throws {
        let specs: [App] =
            snapshot.desired.map { $0.specs + [app] } ?? [App(name: app.name, services: snapshot.formerServices)]
        let flagged: [VolumeID] = snapshot.volumes.unchanged.map { VolumeID(app: app.name, name: $0) }
        guard let volumes = Set(specs.flatMap(\.seededVolumes.keys) + flagged).sorted().nonEmpty else { return }
        let homes: [VolumeID: String] = snapshot.catalog.homes
        // The deploy itself reports a node that is away.
        for node in Set(volumes.compactMap { homes[$0] }).intersection(await context.nodes().availableIDs).sorted() {
            try await perform(.inspect, volumes.filter { homes[$0] == node }, on: node) { _ in }
        }
    }
}

extension DesiredApp {
    /// The replicas that mount any of these volumes.
    func slots(using volumes: [VolumeID]) -> [Slot] {
        volumeUsers.filter { $0.volumes.contains(where: volumes.contains) }.compactMap { replica($0.replica)?.slot }
    }
}

extension OrchestratorContext {
    func availableNode(_ name: String) async throws -> NodeView {
        guard let view = await nodes().first(where: { $0.id == name }) else {
            throw AppError(.notFound, "node \(name) not found")
        }
        guard view.isAvailable else { throw AppError(.unavailable, view.standing) }
        return view
    }
}
