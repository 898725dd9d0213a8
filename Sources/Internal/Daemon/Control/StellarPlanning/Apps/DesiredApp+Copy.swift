import StellarCore

// Says which parts of a saved state a restore brings back.
extension DesiredApp {
    /// The settings of this app, without its rollout, its volume claims and the failure of an earlier restore.
    ///
    /// - Parameter current: the app that has the name now. Its group stays, and its replicas keep their nodes.
    package func copyToRestore(as name: String, replacing current: DesiredApp?) -> DesiredApp {
        var copy: DesiredApp = DesiredApp(app: App(name: name), assignment: Assignment(), createdAt: createdAt)
        copy.release = (earlierReleaseToRestore ?? release).copyToRestore(as: name)
        copy.overrides = overrides
        copy.isRestricted = isRestricted
        copy.imageVolumes = imageVolumes
        copy.imagePlatforms = imagePlatforms
        copy.group = current?.group ?? group
        for (id, node) in assignment.entries {
            copy.assignment[id.moved(to: name)] = current?.assignment[id.moved(to: name)] ?? node
        }
        return copy
    }

    /// Whether the rollout has jobs or `pre_start` steps, such as migrations, that have not run yet.
    package var hasPendingSteps: Bool { rollout?.stages.values.contains(where: { !$0.steps.isEmpty }) ?? false }

    /// The previous release, if a deploy has yet to run its migrations, and the data still fits that release.
    package var earlierReleaseToRestore: Release? {
        if rollout?.isPreparing == true { return rollbackTarget }
        guard let rollout, hasPendingSteps else { return nil }
        // Before the migrations, a service such as a database can have changed only its own data.
        let hasUpgraded = pinned.services.contains {
            $0.job == nil && rollout.stages[$0.name] == nil && !rollout.isChanging($0.name) && upgradesOwnData($0)
        }
        return hasUpgraded ? nil : rollbackTarget
    }

    /// The services whose jobs or `pre_start` steps have yet to succeed for the version that a restore brings back.
    package var servicesAwaitingSteps: Set<String> {
        guard let rollout, earlierReleaseToRestore == nil else { return [] }
        return Set(rollout.stages.filter { !$0.value.steps.isEmpty }.keys)
    }
}

extension Release {
    /// The release under another name, in which an earlier restore holds no service any more.
    fileprivate func copyToRestore(as name: String) -> Release {
        var copy: Release = self
        copy.stop?.held = []
        if !heldServices.isEmpty, stop?.unchanged == [] { copy.stop = nil }
        copy.app = app.renamed(to: name)
        copy.upgradedReplicas = Dictionary(
            uniqueKeysWithValues: upgradedReplicas.map { id, service in
                (id.moved(to: name), App(name: id.app, services: [service]).renamed(to: name).services[0])
            }
        )
        return copy
    }
}
