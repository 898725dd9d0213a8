import StellarCore

// A deploy replaces one that looks unfinished, but nodes that are cut off may have finished that one by themselves.
extension DesiredApp {
    /// The ``Rollout/Update/unfinishedSince`` of a deploy that replaces this state.
    var unfinishedSince: Int? { rollout?.update.map { $0.unfinishedSince ?? release.id.number } }

    /// Whether the deploy that is in progress has replaced unfinished ones.
    package var hasReplacedUnfinished: Bool { rollout?.update?.unfinishedSince != nil }

    /// The ``rollbackTarget``, if it is one of those unfinished deploys, which has then turned out to have succeeded.
    package var lateSuccess: Release? {
        guard let since = rollout?.update?.unfinishedSince, let base = rollbackTarget else { return nil }
        return base.id.number >= since && base.stop == nil ? base : nil
    }

    /// Makes the deploy start from the outcome of one that it has replaced, so that no replica goes back to an older release.
    ///
    /// - Parameter finished: the state in which an earlier deploy has succeeded. Any other than such a one is ignored.
    package mutating func start(from finished: DesiredApp) {
        let base: Release = finished.release
        guard var rollout, let since = rollout.update?.unfinishedSince, let assumed = rollout.base,
            finished.createdAt == createdAt, lineage.contains(base.id.description), base.id.number >= since,
            base.id.number > assumed.id.number
        else { return }
        let overtaken: Set<ContainerID> = Set(
            rollout.former.filter { $0.release.id.number <= base.id.number }.flatMap(\.slots)
        )
        let running: Set<ContainerID> = overtaken.filter { base.app.service(named: $0.service) != nil }
        for id in overtaken.subtracting(running) where release.app.service(named: id.service) == nil {
            assignment[id] = nil
        }
        rollout.former =
            [Rollout.Source(base, slots: running)] + rollout.former.filter { $0.release.id.number > base.id.number }
        self.rollout = rollout
        if release.id != base.id { release.parent = base.hasSameCode(as: release) ? base.parent : base.id }
    }
}
