package import StellarCore

package import struct StellarStore.StoreStamp

/// A decision that an operator made about one service or secret. It applies to every release that has not overruled it.
package struct Override: Sendable, Hashable, Codable {
    package enum Change: Sendable, Hashable, Codable {
        case scale(service: String, replicas: Int)
        case stop(service: String)
        case start(service: String)
        /// Removes replicas until the next deploy. If none is left, the service is gone.
        case remove(service: String, leaving: Int)
        case secret(name: String, version: String)

        /// Of two changes with the same subject, the later one replaces the other.
        package var subject: String {
            switch self {
            case .scale(let service, _): Aspect.count.subject(service)
            case .stop(let service), .start(let service): Aspect.running.subject(service)
            case .remove(let service, _): Aspect.removal.subject(service)
            case .secret(let name, _): "secret/\(name)"
            }
        }

        package var service: String? {
            switch self {
            case .scale(let service, _), .stop(let service), .start(let service), .remove(let service, _): service
            case .secret: nil
            }
        }
    }

    /// The things about a service that are overridden independently.
    package enum Aspect: String, CaseIterable {
        case count, running, removal

        package func subject(_ service: String) -> String { "\(rawValue)/\(service)" }
    }

    package var change: Change
    /// When the decision was made; see ``DesiredApp/stamp(notBefore:)``.
    package var stamp: StoreStamp
    /// The user who made it, if known.
    package var author: String?
    /// For a stop: the containers that keep their files, by replica number.
    @OmittedIfEmpty var containers: [Int: StoppedContainer] = [:]

    package init(_ change: Change, stamp: StoreStamp) {
        self.change = change
        self.stamp = stamp
    }
}

/// The combined effect of the overrides of one service.
package struct ServiceOverride: Sendable, Hashable, Codable {
    /// The count that replaces the release's.
    package var replicas: Int?
    package var isStopped = false
    package var isRemoved = false

    package init() {}
}

/// An ``Override`` in the store. It is all that `scale`, `stop`, `start` and `rm APP.SERVICE` write, so they work during a
/// rollout, and hold whichever deploy wins a conflict.
package struct OverrideRecord: StoredValue {
    package private(set) var override: Override
    // These two tell the app from an earlier or later one of the same name.
    fileprivate var appCreatedAt: Int64
    fileprivate var appRecreatedAfter: StoreStamp?
    fileprivate var wasPrivileged: Bool
    /// The nodes of the service's replicas, by replica number. They are valid only for the service's ``settingsHash``.
    fileprivate var nodes: [Int: String] = [:]
    fileprivate var settingsHash: String?
    fileprivate var scheduledSince: Int64?

    /// - Parameter desired: the app's state after the change.
    package init(_ override: Override, in desired: DesiredApp) {
        self.override = override
        appCreatedAt = desired.createdAt
        appRecreatedAfter = desired.recreatedAfter
        wasPrivileged = desired.isPrivileged
        guard let service = override.change.service else { return }
        settingsHash = desired.settingsHash(of: service)
        scheduledSince = desired.scheduledSince[service]
        for id in desired.placedReplicas(of: service) { nodes[id.replica] = desired.assignment[id] }
    }
}

// MARK: Reading

extension DesiredApp {
    /// The overrides of a service that `release` has not overruled, oldest first.
    package func overrides(of service: String, in release: Release) -> [Override] {
        Override.Aspect.allCases.compactMap { aspect in
            let subject = aspect.subject(service)
            return overrides[subject].flatMap { $0.stamp > release.overruled[subject] ?? .zero ? $0 : nil }
        }.sorted { $0.stamp < $1.stamp }
    }

    /// The effect of a service's overrides in `release`, or else in the current one.
    package func override(of service: String, in release: Release? = nil) -> ServiceOverride {
        var result = ServiceOverride()
        guard !overrides.isEmpty else { return result }
        let release = release ?? self.release
        let isGlobal = release.app.service(named: service)?.isGlobal == true
        for override in overrides(of: service, in: release) {
            switch override.change {
            case .remove(_, 0): (result.replicas, result.isRemoved) = (0, true)
            case _ where isGlobal: break
            case .scale(_, let count), .remove(_, let count): (result.replicas, result.isRemoved) = (count, false)
            case .stop: result.isStopped = true
            case .start, .secret: break
            }
        }
        return result
    }

    /// The spec of a release, with the replica counts that the overrides give it. A removed service has no replicas.
    package func spec(of release: Release) -> App {
        var app = release.app
        for name in Set(overrides.values.compactMap(\.change.service)) {
            guard let index = app.services.firstIndex(where: { $0.name == name }) else { continue }
            app.services[index] = overridden(app.services[index], in: release)
        }
        return app
    }

    /// A service of a release, with the replica count that the overrides give it.
    func overridden(_ service: Service, in release: Release) -> Service {
        let override: ServiceOverride = self.override(of: service.name, in: release)
        guard let count = override.isStopped ? 0 : override.replicas else { return service }
        var service: Service = service
        service.replicas = count
        service.isGlobal = false
        return service
    }

    /// A service's replica count. For a stopped service, this is the count that `start` restores.
    package func wantedReplicas(of service: String) -> Int? {
        release.app.service(named: service).map { override(of: service).replicas ?? $0.replicas }
    }

    /// The replicas that an override or a stopped deploy has added, and that the rescheduler has yet to place.
    package var unplacedReplicas: [ContainerID] {
        let placed = Dictionary(assignment.entries.map { ($0.slot.service, 1) }, uniquingKeysWith: +)
        return app.services.flatMap { service -> [ContainerID] in
            let missing = service.replicas - placed[service.name, default: 0]
            guard missing > 0, !service.isGlobal, rollout?.isChanging(service.name) != true else { return [] }
            let ids = (0..<min(service.replicas, AppFile.maximumReplicas)).lazy.map {
                ContainerID(app: name, service: service.name, replica: $0)
            }
            return Array(ids.filter { assignment[$0] == nil }.prefix(missing))
        }
    }

    /// A time for a new override or release that is later than all in this state, even if a clock is behind.
    package func stamp(notBefore earliest: StoreStamp) -> StoreStamp {
        let stamps = overrides.values.map(\.stamp) + releases.flatMap(\.overruled.values)
        return stamps.map { StoreStamp(rawValue: $0.rawValue &+ 1) }.reduce(earliest, max)
    }

    package func placedReplicas(of service: String) -> [ContainerID] {
        assignment.entries.map(\.slot).filter { $0.service == service }
    }

    fileprivate func settingsHash(of service: String) -> String? {
        pinned.service(named: service).map(ReplicaPlacement.hash)
    }

    /// It uses the default policy, so that all nodes agree.
    fileprivate var isPrivileged: Bool {
        !isRestricted && release.app.services.contains { !PrivilegePolicy().privileges(of: $0).isEmpty }
    }
}

// MARK: Changing

extension DesiredApp {
    /// Adds an override to this state alone. Any later command replaces it.
    package mutating func impose(_ change: Override.Change) {
        overrides[change.subject] = Override(change, stamp: stamp(notBefore: StoreStamp(rawValue: 1)))
    }

    /// Replaces all overrides of a service in this state alone, as a restore does.
    package mutating func impose(_ override: ServiceOverride, on service: String) {
        let stamp = stamp(notBefore: .zero)
        for aspect in Override.Aspect.allCases { release.overrule(aspect, of: service, at: stamp) }
        if let count = override.replicas {
            impose(
                override.isRemoved ? .remove(service: service, leaving: 0) : .scale(service: service, replicas: count)
            )
        }
        if override.isStopped { impose(.stop(service: service)) }
    }

    /// Overrules each count from `scale` that the release's settings do not allow.
    package mutating func dropInvalidCounts() {
        for (subject, override) in overrides.sorted(by: { $0.key < $1.key }) {
            guard case .scale(let service, let count) = override.change, wantedReplicas(of: service) == count else {
                continue
            }
            var scaled = release.app
            scaled.setReplicas(of: service, to: count)
            guard (try? scaled.validate()) == nil, (try? release.app.validate()) != nil else { continue }
            release.overruled[subject] = override.stamp
        }
    }

    /// Applies the records that this state does not include yet, oldest first.
    ///
    /// - Parameter written: when this state was stored.
    /// - Returns: for each service that a record has placed, when that was.
    package mutating func apply(_ records: [OverrideRecord], written: StoreStamp) -> [String: StoreStamp] {
        var placedAt: [String: StoreStamp] = [:]
        let order = { (record: OverrideRecord) in (record.override.stamp, record.override.change.subject) }
        for record in records.sorted(by: { order($0) < order($1) }) {
            let (change, stamp) = (record.override.change, record.override.stamp)
            guard stamp > overrides[change.subject]?.stamp ?? .zero, record.appCreatedAt == createdAt,
                record.appRecreatedAfter == recreatedAfter
            else { continue }
            overrides[change.subject] = record.override
            // A user without the admin role must not choose a value for an app that has become privileged meanwhile.
            if case .secret(let name, let version) = change, record.wasPrivileged || !isPrivileged {
                pin(secret: name, to: version)
            }
            if case .scale = change { dropInvalidCounts() }
            guard let service = change.service, stamp > release.overruled[change.subject] ?? .zero else { continue }
            if let since = record.scheduledSince { scheduledSince[service] = since }
            // The stop that this record has replaced ended the service's moves.
            if case .start = change, stamp > written { moves = moves.filter { $0.key.service != service } }
            let isValid = record.settingsHash == settingsHash(of: service)
            // A state that is newer than the record knows better where its own replicas run.
            var nodes = record.nodes
            for id in placedReplicas(of: service) where stamp < written && nodes[id.replica] != nil {
                nodes[id.replica] = assignment[id]
            }
            if resize(service, onto: isValid ? nodes : [:]) { placedAt[service] = stamp }
        }
        return placedAt
    }

    private mutating func pin(secret name: String, to version: String) {
        // A rollout that is changing the same secret goes on, and becomes the later override if it succeeds.
        let replaced = rollbackTarget?.app.secretVersions[name]
        if replaced == nil || replaced == release.app.secretVersions[name] {
            release.pinSecrets(to: [name: version])
        }
        for index in (rollout?.former ?? []).indices {
            rollout?.former[index].release.pinSecrets(to: [name: version])
        }
    }

    /// Makes a service's replicas match its count. In the middle of its update, the remaining batches do that.
    ///
    /// - Parameter nodes: by replica number. If their count is wrong, the rescheduler places the missing replicas.
    /// - Returns: whether `nodes` were used.
    @discardableResult
    package mutating func resize(_ name: String, onto nodes: [Int: String] = [:]) -> Bool {
        let (service, placed) = (app.service(named: name), placedReplicas(of: name))
        guard let count = service?.replicas ?? (override(of: name).isStopped ? 0 : override(of: name).replicas),
            service?.isGlobal != true
        else { return false }
        // Until its update begins, a service grows with its old version.
        let source = rollout?.former.firstIndex { $0.slots.contains { $0.service == name } }
        guard count == 0 || source == nil || rollout?.slots.isSuperset(of: placed) == true else { return false }
        if placed.isEmpty, count > 0, let stages = rollout?.stages, !stages.isEmpty {
            rollout?.stages[name] = Rollout.Stage(isNew: true, steps: stages[name]?.steps ?? [])
        }
        guard nodes.count == count else {
            unassign(Array(placed.dropFirst(max(count, 0))))
            return false
        }
        unassign(placed.filter { nodes[$0.replica] == nil })
        for (replica, node) in nodes {
            guard let id = ContainerID("\(self.name).\(name).\(replica)"), assignment[id] != node else { continue }
            if assignment[id] == nil, let source { rollout?.former[source].slots.insert(id) }
            assignment[id] = node
            moves[id] = nil
        }
        return true
    }

    private mutating func unassign(_ ids: [ContainerID]) {
        for id in ids { assignment[id] = nil }
        rollout?.release(ids)
    }
}
