import Logging
import StellarAgent
import StellarCore
import StellarState
import StellarStore
import StellarSystem

/// Takes people's commands about apps, on whichever node they were given.
///
/// What should run is one record, written whole: app and assignment. A command places, has the nodes involved pull their
/// images, writes the record, which makes it durable, and then has each node involved apply it and report its progress. The
/// record needs no other node: an unreachable node receives it from the store later, and so does every node when this
/// process dies. Of two commands about one app at once on two nodes the newer record holds,
/// whole, and the other command says so.
///
/// On one node commands about one app come one after the other. Each begins with what the other nodes know of the app, so
/// that of two commands, the second of which was given after the first was done, the second builds on the first, wherever
/// it was given.
struct AppCoordinator: Sendable {
    typealias Progress = @Sendable (SlotProgress) -> Void

    var reconciler: Reconciler
    /// This node's share of a command.
    var local: LocalNode { LocalNode(reconciler: reconciler) }
    /// The share of another node.
    var remote: @Sendable (NodeView) -> any AppNode
    /// All nodes, this one first.
    var nodes: @Sendable () async -> [NodeView]
    /// What it has to know of the nodes' ports.
    var ports: PortCheck
    /// Whether this node itself has lost the network: then the others are not gone.
    var isCutOff: @Sendable () async -> Bool
    /// Throws ``AppError`` where this node's proxy cannot serve an app.
    var checkProxy: @Sendable (App) async throws -> Void
    var logger: Logger
    let turn = KeyedLock<String>()
    /// Held by who drives the rollout of an app here.
    let rolling = KeyedLock<String>()
    let driven = DrivenApps()
    /// Apps of which this node moves a replica with its volumes.
    let moving = DrivenApps()
    /// Commands that pull images before anything of them is written, so that a delete of the app ends them.
    let pulls = CancellableTasks<String>()

    init(
        reconciler: Reconciler,
        remote: @escaping @Sendable (NodeView) -> any AppNode,
        nodes: @escaping @Sendable () async -> [NodeView],
        ports: PortCheck = PortCheck(),
        isCutOff: @escaping @Sendable () async -> Bool = { false },
        checkProxy: @escaping @Sendable (App) async throws -> Void = { _ in },
        logger: Logger
    ) {
        self.reconciler = reconciler
        self.remote = remote
        self.nodes = nodes
        self.ports = ports
        self.isCutOff = isCutOff
        self.checkProxy = checkProxy
        self.logger = logger
    }

    var own: Node { reconciler.node }

    func node(_ view: NodeView) -> any AppNode { view.id == own.id ? local : remote(view) }

    var book: LiveAppCache { reconciler.book }

    /// Runs a command in its app's turn, also when its caller is cancelled.
    ///
    /// - Throws: ``AppError``.
    func command<Result: Sendable>(
        _ app: String,
        _ body: @escaping @Sendable () async throws -> Result
    ) async throws -> Result {
        do {
            return try await reconciler.queue.perform {
                try await turn.withUncancelledLock(app) {
                    try await reconciler.holding(app) {
                        await catchUp(app)
                        return try await body()
                    }
                }
            }
        } catch {
            throw AppError(of: error)
        }
    }

    /// Applies the newest record of an app that a reachable node has and this one has not received yet.
    func catchUp(_ app: String) async {
        await reconciler.receiveRecords()
        book.refresh(app)
        let others = await nodes().filter(\.isReachable)
        guard !others.isEmpty else { return }
        let known = book.current.versions[app]
        let newest = await withTaskGroup(of: AppRecord?.self) { group in
            for view in others { group.addTask { await node(view).newest(app, than: known) } }
            return await group.reduce(into: [AppRecord]()) { if let record = $1 { $0.append(record) } }
        }.max { $0.version < $1.version }
        guard let newest else { return }
        // What the store does not take from here, it would not take from gossip, either.
        try? await reconciler.store.take(newest.entries)
        book.refresh(app)
    }

    // MARK: Create

    /// The command that says what the whole app should be.
    static let createCommand = "create"

    /// Creates or changes an app on all nodes, and returns when all its slots run whose nodes are reachable.
    ///
    /// What is as it should be already is left alone, what changed is replaced, what is no longer in the app is removed. When a
    /// slot fails, the others go on, and the app stays: it is in the list, with the reason, and is tried again. Only an
    /// app of which nothing has run is withdrawn. Where an image cannot be had, nothing is changed.
    ///
    /// - Parameter open: the services whose file says no number of replicas.
    /// - Returns: The record that says so.
    /// - Throws: ``AppError``, which names the first slot that does not run.
    @discardableResult
    func create(
        _ app: App,
        keepingScaleOf open: Set<String> = [],
        _ progress: @escaping Progress
    ) async throws -> AppVersion {
        try checkDeploy(of: app)
        // A person who changes their mind does not wait for the images of what they wanted before.
        if let earlier = reconciler.store.notices(of: [own.id], book.current)[app.name], earlier.desired.app != app {
            try await checkOthers(app)
            // Where nobody finds its images, the earlier command goes on.
            do {
                _ = try await images(
                    of: app.services,
                    in: app.name,
                    known: book.current.apps[app.name]?.images ?? [:],
                    progress
                )
            } catch {
                throw AppError(of: error)
            }
            pulls.end(app.name, as: "a later create of \(app.name) replaced this one")
        }
        return try await rollingOut(app.name, .requested, progress) {
            try checkDeploy(of: app)
            try await checkOthers(app)
            let now = reconciler.clock.unixSeconds
            var desired = book.current.apps[app.name] ?? DesiredApp(app: app, assignment: Assignment(), createdAt: now)
            (desired.app, desired.command, desired.rollout) = (app, Self.createCommand, nil)
            desired.isRestricted = !Requester.current.isAdmin
            return try await make(desired, imagesOf: app.services, startsAll: true, progress) {
                // People may have scaled it while the images were pulled.
                try Self.changed(to: Self.keepingScale(of: app, open, $0).0, from: $0, $1, $2, now)
            }
        }
    }

    /// Changes an app that exists, and deploys nothing: its tags mean what they meant before, and finished jobs stay finished.
    func change(keepingImages app: App, _ progress: @escaping Progress) async throws {
        _ = try await rollingOut(app.name, .noticed, progress) {
            try checkDeploy(of: app)
            try await checkOthers(app)
            var intent = try book.current.desired(app.name)
            (intent.app, intent.command, intent.rollout) = (app, "change", nil)
            intent.isRestricted = !Requester.current.isAdmin
            return try await apply(keepingImages: intent, progress)
        }
    }

    /// Makes an app what `intent` says, with the digests that it has.
    func apply(keepingImages intent: DesiredApp, _ progress: @escaping Progress) async throws -> AppVersion {
        try await make(intent, imagesOf: intent.servicesWithoutDigest, startsAll: false, progress) {
            previous,
            found,
            input in
            var intent = intent
            intent.addImages(found)
            var desired = previous ?? intent
            if intent.rollout == nil {
                desired = try Self.changed(to: intent.app, from: previous, intent.images, input, intent.createdAt)
            } else {
                // A scale leaves a rollout as it is, also one that is paused.
                desired.addImages(found)
                for service in intent.app.services
                where desired.app.service(named: service.name)?.replicas != service.replicas {
                    desired = try Self.scale(desired, service.name, to: service.replicas, input: input)
                }
            }
            desired.scaled = intent.scaled
            desired.stopped = intent.stopped.filter { intent.app.service(named: $0.key)?.replicas == 0 }
            return desired
        }
    }

    /// - Throws: ``AppError`` where an app wants what another one has, or what the proxy cannot do.
    func checkOthers(_ app: App) async throws {
        if let (host, holder) = ProxyRoutes.holder(of: app, among: book.current.apps.values) {
            throw AppError(
                .alreadyExists,
                "host \(host) is served by app \(holder); use another one, or change that app"
            )
        }
        if let place = ProxyRoutes.placeWithTwoSettings(of: app) {
            throw AppError(
                .invalidArgument,
                "the endpoints of \(place) differ in their config; give them the same, or different paths"
            )
        }
        try await checkProxy(app)
        if let objection = PortTable.objection(to: app, among: book.current.apps.values, front: ports.front) {
            throw AppError(.alreadyExists, objection)
        }
    }

    static func placed(
        _ app: App,
        from previous: DesiredApp?,
        _ images: [String: String],
        _ input: PlacementInput,
        _ now: Int64
    ) throws -> DesiredApp {
        var desired = DesiredApp(
            app: app,
            assignment: try Placement.assign(app, to: input, keeping: previous?.assignment ?? Assignment()),
            createdAt: previous?.createdAt ?? now,
            images: images
        )
        if let previous { desired.keepMoves(of: previous) }
        desired.imagesWithVolumes = input.imagesWithVolumes.union(previous?.imagesWithVolumes ?? [])
            .intersection(desired.pinned.services.map(\.image))
        desired.stopped = (previous?.stopped ?? [:]).filter { app.service(named: $0.key)?.replicas == 0 }
        desired.scaled = (previous?.scaled ?? []).filter { name in
            desired.wantedReplicas(of: name) == previous?.wantedReplicas(of: name)
        }
        desired.countGlobalReplicas()
        return desired
    }

    /// An app as its file says, but with the numbers of replicas that people gave it since.
    ///
    /// - Parameter open: the services whose file says no number.
    /// - Returns: the app, and what stays, for people.
    func keepingScale(of app: App, _ open: Set<String>) async -> (App, notes: [String]) {
        guard !open.isEmpty else { return (app, []) }
        await catchUp(app.name)
        return Self.keepingScale(of: app, open, book.current.apps[app.name])
    }

    private static func keepingScale(
        of app: App,
        _ open: Set<String>,
        _ present: DesiredApp?
    ) -> (App, notes: [String]) {
        guard let present else { return (app, []) }
        var (kept, notes) = (app, [String]())
        for service in app.services where open.contains(service.name) && present.scaled.contains(service.name) {
            guard let number = present.wantedReplicas(of: service.name), number != service.replicas else {
                continue
            }
            kept.setReplicas(of: service.name, to: number)
            notes.append(
                "\(app.name).\(service.name) stays scaled to \(number); to change that, write \"replicas\" into the file"
            )
        }
        return (kept, notes)
    }

    /// The same, after the first turn where replicas have to change.
    static func changed(
        to app: App,
        from previous: DesiredApp?,
        _ images: [String: String],
        _ input: PlacementInput,
        _ now: Int64
    ) throws -> DesiredApp {
        let desired = try placed(app, from: previous, images, input, now)
        guard let previous else { return desired }
        var first = try desired.rollout(from: previous).next(input)
        // A rollback must keep the data of the former images, too.
        if first.rollout != nil { first.imagesWithVolumes.formUnion(previous.imagesWithVolumes) }
        // A record has both forms. Where they are too large for one, all replicas change at once.
        return first.rollout == nil || first.encoded.count <= StoreLimits.value ? first : desired
    }

    /// Changes the number of replicas of one service; everything else of the app stays as it is.
    ///
    /// - Parameter name: `app.service`, or `app` where that has one service.
    @discardableResult
    func scale(_ name: String, to replicas: Int, _ progress: @escaping Progress) async throws -> AppVersion {
        let selection = try Self.selection(name)
        return try await rollingOut(selection.app, .noticed, waitingFor: selection.service, progress) {
            let present = try book.current.desired(selection.app)
            let service = try Self.scaled(selection, of: present, name)
            if let rollout = present.rollout, rollout.state == .paused, rollout.isChanging(service) {
                let (pause, app) = (rollout.reason.isEmpty ? "" : ": \(rollout.reason)", selection.app)
                throw AppError(
                    .failedPrecondition,
                    "the rollout of \(app) is paused\(pause); first: sctl apps rollout resume \(app), or undo"
                )
            }
            var intent = present
            intent.command = "scale \(selection.app).\(service) to \(replicas)"
            intent.setReplicas(of: service, to: replicas)
            intent.markScaled(service)
            // New replicas run what the others run.
            let isStopped = !present.assignment.entries.contains { $0.slot.service == service }
            let new = intent.servicesWithoutDigest.filter { $0.name == service && isStopped }
            return try await make(intent, imagesOf: new, startsAll: false, progress) { previous, images, input in
                guard let previous, previous.app.service(named: service) != nil else {
                    throw AppError(.aborted, "\(name) was deleted meanwhile (see: sctl why \(selection.app))")
                }
                var desired = try Self.scale(previous, service, to: replicas, input: input)
                desired.addImages(images)
                desired.markScaled(service)
                return desired
            }
        }
    }

    static func scaled(_ selection: Selection, of desired: DesiredApp, _ name: String) throws -> String {
        guard selection.replica == nil else {
            throw AppError(.invalidArgument, "\(name) is one replica; scale its service")
        }
        if let service = selection.service {
            guard let found = desired.app.service(named: service) else { throw AppError.notFound(name) }
            return try scalable(found, of: desired)
        }
        guard desired.app.services.count == 1, let only = desired.app.services.first else {
            let names = desired.app.services.map { "\(desired.app.name).\($0.name)" }.joined(separator: ", ")
            throw AppError(.invalidArgument, "\(name) has several services; say which: \(names)")
        }
        return try scalable(only, of: desired)
    }

    private static func scalable(_ service: Service, of desired: DesiredApp) throws -> String {
        guard service.isGlobal else { return service.name }
        throw AppError(
            .failedPrecondition,
            "\(desired.app.name).\(service.name) has one replica on each node; to change that, remove its \"mode\""
        )
    }

    static func scale(
        _ previous: DesiredApp,
        _ service: String,
        to replicas: Int,
        input: PlacementInput
    ) throws -> DesiredApp {
        // Another command may have made it global since this one began.
        if let found = previous.app.service(named: service) { _ = try scalable(found, of: previous) }
        var desired = previous
        desired.setReplicas(of: service, to: replicas)
        desired.app = try desired.app.validated()
        // The turns of its rollout lead to the right number.
        if desired.rollout?.isChanging(service) == true { return desired }
        let placed = try Placement.assign(desired.app, to: input, keeping: previous.assignment)
        for (slot, _) in previous.assignment.entries where slot.service == service { desired.assignment[slot] = nil }
        for (slot, node) in placed.entries where slot.service == service { desired.assignment[slot] = node }
        return desired
    }

    /// Adds one slot to its app on this node, as the daemons of the original requested of each other.
    func createSlot(_ id: ContainerID, _ service: Service) async throws {
        _ = try await command(id.app) {
            let own = own.id
            let empty = DesiredApp(
                app: App(name: id.app),
                assignment: Assignment(),
                createdAt: reconciler.clock.unixSeconds
            )
            var intent = book.current.apps[id.app] ?? empty
            try Self.checkNoRollout(of: intent)
            intent.command = "create \(id)"
            let new = intent.app.service(named: id.service) == nil ? [service] : []
            return try await make(intent, imagesOf: new, startsAll: true, { _ in }) { previous, images, _ in
                var desired = previous ?? empty
                desired.addImages(images)
                var service = service
                if let index = desired.app.services.firstIndex(where: { $0.name == id.service }) {
                    service.replicas = max(desired.app.services[index].replicas, id.replica + 1)
                    desired.app.services[index] = service
                } else {
                    service.replicas = id.replica + 1
                    desired.app.services.append(service)
                }
                desired.assignment[id] = own
                return desired
            }
        }
    }

    // MARK: Delete

    /// Deletes an app, a service or a replica. When it returns, every reachable node has removed its containers.
    ///
    /// - Parameter name: `app`, `app.service` or `app.service.replica`, exactly.
    @discardableResult
    func delete(_ name: String, _ progress: @escaping Progress) async throws -> AppVersion? {
        let selection = try Self.selection(name)
        // Also before the lock, because ending a pull cancels the deploy that holds it.
        try checkAccess(toApp: selection.app)
        let isEnded = selection.service == nil && pulls.end(selection.app)
        return try await command(selection.app) {
            try checkAccess(toApp: selection.app)
            guard let previous = book.current.apps[selection.app] else {
                if isEnded { return nil }
                guard selection.service == nil, let record = try await endRemote(selection.app) else {
                    throw AppError.notFound(name)
                }
                return record.version
            }
            if selection.service != nil { try Self.checkNoRollout(of: previous) }
            guard let left = Self.without(selection, previous) else { throw AppError.notFound(name) }
            var desired = left
            desired.command = "delete \(name)"
            let isGone = desired.services.isEmpty
            if !isGone { _ = try book.current.basis(selection.app) }
            let record = try await reconciler.commit(selection.app, isGone ? nil : desired)
            let plan = AppPlan(from: previous, to: desired)
            let nodes = Set(plan.steps.filter { $0.action == .remove }.map(\.node) + previous.moves.values.map(\.from))
            let outcome = await apply(record, plan, on: nodes, .noticed, progress)
            try check(outcome, record)
            if let error = SlotFailure.error(outcome.failures, withLog: false) {
                throw AppError(error.code, "\(error.message); it is tried again until it is gone")
            }
            return record.version
        }
    }

    /// Whether a part of an app can come or go: during a rollout, the next turn or a rollback would undo it.
    static func checkNoRollout(of desired: DesiredApp) throws {
        let name = desired.app.name
        guard desired.rollout != nil else { return }
        throw AppError(
            .failedPrecondition,
            "\(name) is changing to a new version; wait until it has (see: sctl why \(name)), or first: sctl apps rollout undo "
                + name
        )
    }

    /// The app without what is selected; nil where nothing is.
    static func without(_ selection: Selection, _ desired: DesiredApp) -> DesiredApp? {
        var left = desired
        let selected = desired.assignment.entries.map(\.slot).filter(selection.contains)
        for id in selected { left.assignment[id] = nil }
        if selection.replica != nil, let service = selection.service {
            // The last one takes the service with it.
            let count = left.assignment.entries.count { $0.slot.service == service }
            if count > 0 { left.setReplicas(of: service, to: count) }
        }
        let stopped = Set(desired.stopped(selection).map(\.name))
        left.app.services.removeAll { stopped.contains($0.name) }
        return selected.isEmpty && stopped.isEmpty ? nil : left
    }

    static func selection(_ name: String) throws -> Selection {
        guard let selection = Selection(name) else { throw AppError.notFound(name) }
        return selection
    }
}

extension AppCache {
    /// - Throws: NotFound.
    func desired(_ name: String) throws -> DesiredApp {
        guard let desired = apps[name] else { throw AppError.notFound(name) }
        return desired
    }

    /// What a command starts from: the app as it should be now, and the write that says so.
    ///
    /// - Throws: FailedPrecondition where that cannot be decoded: what a later release wrote there would be lost.
    func basis(_ name: String) throws -> (DesiredApp?, AppVersion?) {
        if let reason = undecodable[name] {
            throw AppError(.failedPrecondition, "cannot decode the stored record of \(name): \(reason)")
        }
        return (apps[name], versions[name])
    }
}
