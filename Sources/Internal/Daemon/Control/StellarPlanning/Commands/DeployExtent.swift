package import StellarCore

import struct StellarStore.StoreStamp

/// Says which services a deploy changes, and which of their overrides it overrules.
package struct DeployExtent: Sendable, Hashable, Codable {
    /// nil means the whole app. A service that the new spec lacks is removed.
    package var services: Set<String>?
    var startsStopped: Bool

    /// The services whose replica counts replace those from `scale`, even if the app file's are unchanged.
    package var statedCounts: Set<String> = []
    /// The services of inactive profiles, which are in the spec only so that they stay as they are.
    package var inactive: Set<String> = []
    /// Whether the deploy is only planned, to run one of its services once. The others then need not fit it.
    package var isOneOff: Bool = false

    private enum CodingKeys: CodingKey { case services, startsStopped, statedCounts, inactive }

    package init(services: Set<String>? = nil, startsStopped: Bool = false) {
        self.services = services
        self.startsStopped = startsStopped
    }

    package func includes(_ service: String) -> Bool { services?.contains(service) ?? true }

    /// The release for a deploy of `spec`. It has the digests only of the services that are left out.
    ///
    /// - Parameters:
    ///   - defaultCounts: the services for which the file has no replica count.
    ///   - stamp: a time that is later than all overrides of `current`.
    func release(of spec: App, defaultCounts: Set<String>, over current: DesiredApp?, at stamp: StoreStamp) -> Release {
        var release = Release(app: merge(spec, into: current))
        if services != nil { release.mixedEndpoints = current?.release.mixedEndpoints ?? [] }
        for service in release.app.services {
            let name = service.name
            if let current { release.inherit(name, from: current.release) }
            if !includes(name) { release.images[service.image] = current?.images[service.image] }
            guard includes(name), !inactive.contains(name) else { continue }
            release.upgradedReplicas = release.upgradedReplicas.filter { $0.key.service != name }
            let old = current?.override(of: name).isRemoved == true ? nil : current?.release.app.service(named: name)
            // The definition of a stopped service shows 0 replicas, and deploying it again must not lose the count.
            if let old, service.replicas == 0, current?.override(of: name).isStopped == true {
                release.app.setReplicas(of: name, to: old.replicas)
                continue
            }
            let isEdited = old?.replicas != service.replicas || release.defaultCounts.contains(name)
            if old == nil || statedCounts.contains(name) || isEdited && !defaultCounts.contains(name) {
                release.overrule(.count, of: name, at: stamp)
            }
            if old == nil || startsStopped { release.overrule(.running, of: name, at: stamp) }
            release.overrule(.removal, of: name, at: stamp)
            release.defaultCounts.remove(name)
            if defaultCounts.contains(name) { release.defaultCounts.insert(name) }
        }
        return release
    }

    /// Takes the included services from `spec`, and all others from `current`.
    func merge(_ spec: App, into current: DesiredApp?) -> App {
        guard services != nil else { return spec }
        var app = spec
        app.services.removeAll { !includes($0.name) }
        guard let current else { return app }
        let changed = app
        let (pinned, seeds) = (current.release.pinned, changed.seededVolumes)
        let existing: [Service] = current.release.app.services.compactMap { service in
            guard !includes(service.name) else { return changed.service(named: service.name) }
            guard !current.override(of: service.name).isRemoved else { return nil }
            // An app has one digest for each tag, so a tag that may move is replaced with its digest.
            let sharesTag = changed.services.contains { $0.image == service.image }
            var kept = sharesTag ? pinned.service(named: service.name) ?? service : service
            // A volume has one version of the project's files, as a secret has one value.
            for (index, volume) in kept.volumes.enumerated() where !volume.source.isEmpty {
                kept.volumes[index].seed = seeds[VolumeID(app: spec.name, name: volume.name)]?.seed ?? volume.seed
            }
            return kept
        }
        app.services = existing + changed.services.filter { new in !existing.contains { $0.name == new.name } }
        app.dropMissingDependencies()
        app.pinSecrets(to: changed.secretVersions)
        return app
    }

    /// Throws if the services that are left out cannot stay as they are in a merged spec.
    package func check(_ merged: App, over current: DesiredApp?, under policy: PrivilegePolicy) throws {
        guard services != nil else { return }
        let kept = merged.services.map(\.name).filter { !includes($0) }
        func refusal(_ reason: String) -> AppError {
            AppError(
                .failedPrecondition,
                "cannot deploy only a part of \(merged.name): \(reason). To deploy all services: \(Remedy("deploy"))"
            )
        }
        do { _ = try merged.validated() } catch { throw refusal("\(error)") }
        guard !isOneOff else { return }
        if let rollout = current?.rollout,
            let name = kept.first(where: { rollout.isChanging($0) || rollout.stages[$0] != nil })
        {
            throw refusal("the last deploy has not finished updating \(name)")
        }
        // A stop can leave a service that no admin has chosen beside a privileged one.
        if current?.release.stop?.unchanged.isDisjoint(with: kept) == false,
            merged.services.contains(where: policy.needsAdmin(containerOf:))
        {
            throw refusal("the app is privileged, and its last deploy has stopped")
        }
        if !kept.isEmpty, current?.becomesPrivileged(with: merged, under: policy) == true {
            throw refusal("the app becomes privileged")
        }
    }
}
