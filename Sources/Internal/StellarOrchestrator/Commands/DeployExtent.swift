import StellarCore
import StellarState

/// Says which services a deploy changes, and whether it starts those that are stopped.
package struct DeployExtent: Sendable, Hashable, Codable {
    /// nil means the whole app. A service that the new spec lacks is removed.
    var services: Set<String>?
    var startsStopped: Bool

    package init(services: Set<String>? = nil, startsStopped: Bool = false) {
        self.services = services
        self.startsStopped = startsStopped
    }

    func includes(_ service: String) -> Bool { services?.contains(service) ?? true }

    func starts(_ service: String) -> Bool { startsStopped && includes(service) }

    /// Takes the included services from `spec`, and all others from `current`.
    func merge(_ spec: App, into current: DesiredApp?) -> App {
        guard services != nil else { return spec }
        var app = spec
        app.services.removeAll { !includes($0.name) }
        guard let current else { return app }
        let changed = app
        let (pinned, seeds) = (current.pinned, changed.seededVolumes)
        let existing: [Service] = current.services.compactMap { service in
            guard !includes(service.name) else { return changed.service(named: service.name) }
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

    /// The digests of the services that are left out of a merged spec's deploy, by image name.
    func keptImages(of merged: App, in current: DesiredApp?) -> [String: String] {
        merged.services.filter { !includes($0.name) }.reduce(into: [:]) { $0[$1.image] = current?.images[$1.image] }
    }

    /// Throws if the services that are left out cannot stay as they are in a merged spec.
    func check(_ merged: App, over current: DesiredApp?) throws {
        guard services != nil else { return }
        let kept = merged.services.map(\.name).filter { !includes($0) }
        func refusal(_ reason: String) -> AppError {
            AppError(
                .failedPrecondition,
                "cannot deploy only a part of \(merged.name): \(reason). To deploy all services: sctl deploy"
            )
        }
        if let rollout = current?.rollout,
            let name = kept.first(where: { rollout.isChanging($0) || rollout.stages[$0] != nil })
        {
            throw refusal("the last deploy has not finished updating \(name)")
        }
        if !kept.isEmpty, current?.becomesPrivileged(with: merged) == true {
            throw refusal("the app becomes privileged")
        }
        do { _ = try merged.validated() } catch { throw refusal("\(error)") }
    }
}
