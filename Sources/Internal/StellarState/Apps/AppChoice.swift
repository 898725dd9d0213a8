package import StellarCore
package import StellarStore

/// A decision that an operator made about one service or secret.
///
/// The command's own revision includes it. It is also stored by itself, so that it still holds if a revision that did not know
/// about it wins.
package struct AppChoice: StoredValue {
    package enum Change: Sendable, Hashable, Codable {
        /// `declared` is the count that the app file had.
        case scale(service: String, replicas: Int, declared: Int?)
        case stop(service: String)
        case start(service: String)
        /// Removes one replica, or all if `replica` is nil.
        case remove(service: String, replica: Int?)
        case secret(name: String, version: String)

        /// Of two changes with the same subject, the later one replaces the other.
        package var subject: String {
            switch self {
            case .scale(let service, _, _): "scale/\(service)"
            case .stop(let service), .start(let service): "running/\(service)"
            case .remove(let service, let replica): "remove/\(service)" + (replica.map { "/\($0)" } ?? "")
            case .secret(let name, _): "secret/\(name)"
            }
        }

        fileprivate var service: String? {
            switch self {
            case .scale(let service, _, _), .stop(let service), .start(let service), .remove(let service, _): service
            case .secret: nil
            }
        }
    }

    package var change: Change
    /// When the choice was made; see ``AppRecords/nextStamp(at:)``.
    package var stamp: StoreStamp
    /// Tells the app from an earlier or later one of the same name.
    fileprivate var appCreatedAt: Int64
    fileprivate var wasPrivileged: Bool
    /// The nodes of the service's replicas, by replica number. They are valid only for the service's ``settings``.
    fileprivate var nodes: [Int: String] = [:]
    fileprivate var settings: String?

    /// - Parameter desired: the app's state after the change.
    package init(_ change: Change, in desired: DesiredApp, stamp: StoreStamp) {
        self.change = change
        self.stamp = stamp
        appCreatedAt = desired.createdAt
        wasPrivileged = desired.isPrivileged
        guard let service = change.service else { return }
        settings = desired.settings(of: service)
        for id in desired.placedReplicas(of: service) { nodes[id.replica] = desired.assignment[id] }
    }
}

extension DesiredApp {
    /// The replicas that a choice has added, and that the rescheduler has yet to place.
    package var unplacedReplicas: [ContainerID] {
        (underplaced ?? []).sorted().flatMap { name -> [ContainerID] in
            guard let service = app.service(named: name), rollout?.isChanging(name) != true else { return [] }
            let ids = (0..<max(service.replicas, 0)).map { ContainerID(app: app.name, service: name, replica: $0) }
            let missing = ids.count - placedReplicas(of: name).count
            return Array(ids.filter { assignment[$0] == nil }.prefix(max(missing, 0)))
        }
    }

    /// Applies the choices that this state does not include yet, oldest first.
    ///
    /// - Parameter revision: when the app's revision was written.
    mutating func apply(_ all: [AppChoice], revision: StoreStamp) {
        // Version 0.4.0 drops the list of included choices.
        let floor = choices == nil ? revision : .zero
        for choice in all.sorted(by: { ($0.stamp, $0.change.subject) < ($1.stamp, $1.change.subject) }) {
            let subject = choice.change.subject
            var included = choices ?? [:]
            let known = included[subject] ?? floor
            included[subject] = max(known, choice.stamp)
            choices = included
            guard choice.stamp > known, choice.appCreatedAt == createdAt else { continue }
            var next = self
            next.apply(choice, isAfterRevision: choice.stamp > revision)
            // The service may have gained a setting that rules out this number of replicas.
            if (try? next.app.validated()) != nil { self = next }
        }
    }

    private mutating func apply(_ choice: AppChoice, isAfterRevision: Bool) {
        let hasCount = choice.change.service.flatMap { app.service(named: $0) }?.isGlobal == false
        switch choice.change {
        case .scale where !hasCount, .stop where !hasCount, .start where !hasCount: return
        case .scale(let service, let count, let declared):
            guard isAfterRevision || declaredReplicas?[service] ?? declared == declared else { return }
            scaled.insert(service)
            if stopped[service] == nil { resize(service, to: count, for: choice) } else { stopped[service] = count }
        case .stop(let service):
            guard let count = app.service(named: service)?.replicas, count > 0 else { return }
            stopped[service] = count
            resize(service, to: 0, for: choice)
        case .start(let service):
            if let count = stopped.removeValue(forKey: service) { resize(service, to: count, for: choice) }
        case .remove(let service, let replica):
            // A deploy brings back what was removed before it.
            guard isAfterRevision else { return }
            unassign(placedReplicas(of: service).filter { replica ?? $0.replica == $0.replica })
            underplaced?.remove(service)
            if replica == nil { app.services.removeAll { $0.name == service && ($0.isGlobal || $0.replicas == 0) } }
            if case let count = placedReplicas(of: service).count, count > 0 { setReplicas(of: service, to: count) }
        case .secret(let name, let version):
            // A user without the admin role must not choose a value for an app that has become privileged meanwhile.
            if choice.wasPrivileged || !isPrivileged { pin(secret: name, to: version) }
        }
    }

    private mutating func pin(secret name: String, to version: String) {
        // A rollout that is changing the same secret goes on, and becomes the later choice if it succeeds.
        let replaced = canRollBack ? rollout?.former.first?.app.secretVersions[name] : nil
        if replaced == nil || replaced == app.secretVersions[name] { app.pinSecrets(to: [name: version]) }
        for index in (rollout?.former ?? []).indices { rollout?.former[index].app.pinSecrets(to: [name: version]) }
    }

    private mutating func resize(_ service: String, to count: Int, for choice: AppChoice) {
        if let old = app.service(named: service), old.replicas == 0, old.job?.schedule != nil {
            scheduledSince[service] = Int64(choice.stamp.milliseconds / 1000)
        }
        setReplicas(of: service, to: count)
        // A paused rollout still lists the old replicas of a stopped service.
        for id in rollout?.slots ?? [] where id.service == service && assignment[id] == nil {
            assignment[id] = choice.nodes[id.replica]
        }
        // The remaining batches of a rollout reach the new count.
        guard count == 0 || rollout?.isChanging(service) != true else { return }
        let placed = placedReplicas(of: service)
        guard choice.nodes.count == count, choice.settings == settings(of: service) else {
            unassign(Array(placed.dropFirst(max(count, 0))))
            underplaced = (underplaced ?? []).union([service])
            return
        }
        unassign(placed.filter { choice.nodes[$0.replica] == nil })
        for (replica, node) in choice.nodes {
            guard let id = ContainerID("\(app.name).\(service).\(replica)"), assignment[id] == nil else { continue }
            assignment[id] = node
        }
    }

    private mutating func unassign(_ ids: [ContainerID]) {
        for id in ids { assignment[id] = nil }
        rollout?.release(ids)
    }

    fileprivate func placedReplicas(of service: String) -> [ContainerID] {
        assignment.entries.map(\.slot).filter { $0.service == service }.sorted()
    }

    fileprivate func settings(of service: String) -> String? {
        pinned.service(named: service).map(ReplicaPlacement.hash)
    }

    /// It uses the default policy, so that all nodes agree.
    fileprivate var isPrivileged: Bool {
        !isRestricted && app.services.contains { !PrivilegePolicy().privileges(of: $0).isEmpty }
    }
}
