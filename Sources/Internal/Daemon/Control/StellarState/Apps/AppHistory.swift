package import StellarCore
package import StellarPlanning
package import StellarStore

/// One entry in an app's history: a release, and what is known about its deploy.
///
/// Only ``failure``, ``wasLost`` and ``provenance`` change after the entry is written.
package struct Revision: StoredValue {
    /// The origin of a version's code, which determines the ``provenance``.
    package enum Source {
        case project(Provenance?)
        /// A rollback to this entry.
        case version(Release.ID)
        /// A backup. The history may no longer have its entry.
        case backup
        case currentVersion
    }

    package var release: Release
    /// When the command ran, in seconds since 1970.
    package var time: Int64
    package var command: String
    /// The differences from the revision that this one replaced, one line for each service. Every role sees them.
    package var changes: [String]
    /// The ``changes`` with the names of variables, which the `view` role must not see; nil if no variable changed.
    package var detailedChanges: [String]?
    /// Why the rollout of this revision was rolled back, stopped or abandoned; empty if the rollout did not fail.
    package var failure = ""
    /// Whether more than secret values changed.
    @OmittedIfEmpty package var changesCode = false
    /// The replica counts that the app file changed, by service.
    @OmittedIfEmpty var resized: [String: Int] = [:]
    /// Whether the entry was among ``AppHistory/lost(in:)``, and the user has chosen a version since.
    @OmittedIfEmpty package var wasLost = false
    package var provenance: Provenance?

    package var number: Int { release.id.number }
    package var node: String { release.id.node }

    fileprivate var key: NestedKey<String> { NestedKey(release.app.name, release.id.description) }

    /// Whether the app file of `desired` agrees with the counts that this revision changed.
    fileprivate func hasReplicaCounts(of desired: DesiredApp) -> Bool {
        resized.allSatisfy { desired.replicasInFile(of: $0.key) == $0.value }
    }
}

/// The recent revisions of one app. Each command that changes the app's spec, its images or the replica counts in
/// its file adds an entry, including a rollback.
package struct AppHistory {
    /// The number of entries kept for each app.
    package static let limit = 10
    /// The number of failed entries that are kept in preference to older ones that worked.
    private static let keptFailures = 2

    /// Newest first.
    package let revisions: [Revision]
    private let store: any StoreBackend

    package init(of name: String, in store: any StoreBackend) {
        self.store = store
        revisions = store.rows(in: Tables.history, under: name).map(\.value)
            .sorted { ($0.number, $0.time, $0.node) > ($1.number, $1.time, $1.node) }
    }

    package subscript(id: Release.ID?) -> Revision? { revisions.first { $0.release.id == id } }

    /// The entry of the app's desired state.
    package func current(in desired: DesiredApp) -> Revision? { self[desired.release.id] }

    /// The versions that a concurrent command has displaced, until the next deploy or rollback. Newest first.
    package func lost(in desired: DesiredApp) -> [Revision] {
        unknown(to: desired).filter { revision in
            let hasOtherCode = revision.changesCode && !revision.release.hasSameCode(as: desired.release)
            return revision.failure.isEmpty
                && (hasOtherCode || !revision.hasReplicaCounts(of: desired)
                    || hasNewerSecret(revision.release.app, than: desired.release.app))
        }
    }

    /// A new value outlasts a concurrent command only once its rollout has succeeded.
    private func hasNewerSecret(_ app: App, than current: App) -> Bool {
        let used: [String: String] = current.secretVersions
        return app.secretVersions.contains { name, version in
            guard let other = used[name], other != version,
                let value = store.secret(name, version: version, of: app.name),
                let winner = store.secret(name, version: other, of: app.name)
            else { return false }
            return value.createdAt > winner.createdAt
        }
    }

    /// The newest version of each deleted app that its deletion did not know about. A deletion erases all entries that it knows.
    package static func lostToRemovals(in store: any StoreBackend) -> [Revision] {
        let apps = Set(store.keys(in: Tables.history).map(\.parent))
        return apps.sorted().compactMap { name -> Revision? in
            // The writes of one command can arrive separately.
            guard let removal = store.entry(name, in: Tables.apps), removal.value == nil,
                store.hasWrites(of: removal.origin, upTo: removal.stamp)
            else { return nil }
            return AppHistory(of: name, in: store).revisions.first { revision in
                guard let entry = store.entry(revision.key, in: Tables.history) else { return false }
                return revision.failure.isEmpty && store.hasWrites(of: entry.origin, upTo: entry.stamp)
                    && (revision.changesCode || !revision.resized.isEmpty)
            }
        }
    }

    /// A sentence for the latest lost version, and one for a lost deletion.
    package func lossWarnings(for desired: DesiredApp) -> [String] {
        let name = desired.app.name
        let versions = lost(in: desired).prefix(1).map { "Version \($0.number) of \(name) from \($0.node)" }
        let removals = AppRemoval.lost(in: desired, store: store).suffix(1).map {
            "The removal of \(name) on \($0.origin)"
        }
        return (versions + removals).map { "\($0) was lost to a concurrent command. See: \(Remedy("history", name))" }
    }

    /// The entries that did not lead to `desired`.
    private func unknown(to desired: DesiredApp) -> [Revision] {
        revisions.filter { revision in
            guard !desired.lineage.contains(revision.key.child),
                let entry = store.entry(revision.key, in: Tables.history)
            else { return false }
            // An entry can arrive before its revision.
            return store.hasWrites(of: entry.origin, upTo: entry.stamp)
        }
    }

    /// Continues the lineage of `previous` in `next`. Call it before ``record(_:from:replacing:node:time:)``.
    ///
    /// - Parameter choosesVersion: whether the command settles which version should run.
    /// - Returns: the writes that mark the versions that were lost, and that forget the deletions that were.
    package func inheritLineage(
        _ next: inout DesiredApp,
        from previous: DesiredApp?,
        choosesVersion: Bool
    ) -> [StoreChange] {
        let keys = revisions.reversed().map(\.key.child)
        let inherited = previous?.lineage ?? keys
        // The newest entries may not have reached this node yet.
        next.lineage = inherited.dropLast(Self.limit).filter { keys.contains($0) } + inherited.suffix(Self.limit)
        guard choosesVersion, let previous else { return [] }
        next.lineage.append(contentsOf: unknown(to: previous).map(\.key.child))
        let removals = AppRemoval.lost(in: previous, store: store).map { Tables.removals.delete($0.key) }
        return removals
            + lost(in: previous).map { revision in
                var revision = revision
                revision.wasLost = true
                return Tables.history.put(revision, at: revision.key)
            }
    }

    /// The release that `sctl rollback` returns to: the one before an unfinished deploy, or else the last one that worked.
    package func rollbackTarget(for desired: DesiredApp) -> Release? {
        desired.rollbackTarget ?? self[desired.release.parent]?.release
    }

    /// Gives the release of `next` its id and parent, and returns the writes that record it in the history.
    ///
    /// - Parameter time: seconds since 1970.
    package func record(
        _ next: inout DesiredApp,
        from source: Revision.Source = .currentVersion,
        replacing previous: DesiredApp?,
        node: String,
        time: Int64
    ) -> [StoreChange] {
        next.latestRevision = max(previous?.latestRevision ?? 0, revisions.first?.number ?? 0)
        let resized = previous.map(next.resizedServices) ?? [:]
        if let previous {
            let isSame =
                next.release.hash == previous.release.hash && resized.isEmpty
                && next.release.stop == previous.release.stop
            // Only the first step of a restore is a new version. A rollback must not return to one of the others.
            let isLaterStep = previous.restore.map { next.restore?.id ?? $0.id == $0.id } ?? false
            if isSame || isLaterStep {
                (next.release.id, next.release.parent) = (previous.release.id, previous.release.parent)
                return updateProvenance(of: next, from: source)
            }
        }
        let provenance = provenance(of: next, from: source, replacing: previous)
        next.release.parent = parent(of: next.release, from: source, replacing: previous)
        next.latestRevision = min(next.latestRevision, .max - 1) + 1
        next.release.id = Release.ID(number: next.latestRevision, node: node)
        let changes = previous.map { next.changeSummary(since: $0, namingVariables: false) }
        let hasSameVariables = next.app.services.allSatisfy {
            $0.process.env == previous?.app.service(named: $0.name)?.process.env
        }
        let detailedChanges = hasSameVariables ? changes : previous.map { next.changeSummary(since: $0) }
        let entry = Revision(
            release: next.release,
            time: time,
            command: next.commandText,
            changes: changes ?? [],
            detailedChanges: detailedChanges == changes ? nil : detailedChanges,
            failure: next.release.stop?.failure.reason ?? "",
            changesCode: previous?.release.hasSameCode(as: next.release) != true,
            resized: resized,
            provenance: provenance
        )
        next.lineage.append(entry.key.child)
        // Keep what a failure and a rollback return to, however many deploys have failed since.
        let targets = [next.release.parent, next.rollbackTarget?.id, next.rollbackTarget?.parent]
        let others = revisions.filter { !targets.contains($0.release.id) }
        // A series of failures must not displace the versions that worked.
        let oldFailures = others.filter { !$0.failure.isEmpty }.dropFirst(Self.keptFailures)
        let expired = (others.filter { !oldFailures.contains($0) } + oldFailures).dropFirst(
            Self.limit - 1 - (revisions.count - others.count)
        )
        var writes = [Tables.history.put(entry, at: entry.key)] + expired.map { Tables.history.delete($0.key) }
        if let previous, let rollout = previous.rollout, rollout.phase.failure == nil,
            rollout.base?.id != previous.release.id, !expired.contains(where: { $0.release.id == previous.release.id })
        {
            writes += mark(previous.release, failure: "its rollout was not completed")
        }
        return writes
    }

    /// The release that a rollback from `next` returns to. It has worked, and has other code.
    private func parent(of next: Release, from source: Revision.Source, replacing previous: DesiredApp?) -> Release.ID?
    {
        switch source {
        // The earlier release takes its old place, so that the next rollback goes further back, and never forward.
        case .version, .backup: return next.parent
        case .project, .currentVersion: break
        }
        guard let previous else { return nil }
        guard previous.rollout?.isFirstStart != true else { return previous.release.parent }
        let settled = previous.rollbackTarget ?? previous.release
        // The parent of a stopped release is the same version again if this deploy undoes it.
        guard let last = settled.stop == nil ? settled : self[settled.parent]?.release else { return settled.parent }
        return last.hasSameCode(as: next) ? last.parent : last.id
    }

    private func provenance(
        of next: DesiredApp,
        from source: Revision.Source,
        replacing previous: DesiredApp?
    ) -> Provenance? {
        switch source {
        case .project(let provenance): provenance
        case .currentVersion: previous.flatMap(current)?.provenance
        case .version(let id): self[id]?.provenance
        case .backup: revisions.first { $0.release.hasSameCode(as: next.release) }?.provenance
        }
    }

    /// Records a deploy that changes nothing. The version keeps its commit, unless it was first deployed without one or before its
    /// changes were committed.
    private func updateProvenance(of desired: DesiredApp, from source: Revision.Source) -> [StoreChange] {
        guard case .project(var new?) = source, var entry = current(in: desired) else { return [] }
        let old = entry.provenance ?? Provenance()
        if new.commit?.isDirty != false || old.commit?.isDirty == false { new.commit = old.commit }
        guard new != old else { return [] }
        entry.provenance = new
        return [Tables.history.put(entry, at: entry.key)]
    }

    /// The write that sets ``Revision/failure`` in the entry of a release, or no write if nothing would change.
    package func mark(_ release: Release, failure: String) -> [StoreChange] {
        guard var revision = self[release.id], revision.failure != failure else { return [] }
        revision.failure = failure
        return [Tables.history.put(revision, at: revision.key)]
    }

    /// The writes that delete an app's history.
    package static func removal(of name: String, in store: any StoreBackend) -> [StoreChange] {
        store.entries(in: Tables.history, prefix: name + "/").map { StoreChange($0.key, nil) }
    }

    /// The writes that bring back the deleted entries that led to `desired`.
    func restore(_ deleted: [Revision], leadingTo desired: DesiredApp) -> [StoreChange] {
        var latest = (revisions + deleted).map(\.number).reduce(desired.latestRevision, max)
        var missing = Set(desired.lineage)
        var restored: [Revision] = []
        for revision in deleted where missing.remove(revision.key.child) != nil {
            if var other = revisions.first(where: { $0.key == revision.key }) {
                guard other.release.hash != revision.release.hash else { continue }
                // The app was created again after its deletion, and counted from 1. That deploy is lost too.
                latest = min(latest, .max - 1) + 1
                other.release.id.number = latest
                restored.append(other)
            }
            restored.append(revision)
        }
        return restored.map { Tables.history.put($0, at: $0.key) }
    }
}

extension DesiredApp {
    /// The differences from an earlier state, one line for the services with the same ones: `web: image nginx:1 → nginx:2, variable PORT`.
    package func changeSummary(since earlier: DesiredApp, namingVariables: Bool = true) -> [String] {
        let (app, before) = (release.app, earlier.release.app)
        let names = Set((app.services + before.services).map(\.name)).sorted()
        func changes(of name: String) -> String? {
            guard let new = app.service(named: name) else { return "removed" }
            guard var old = before.service(named: name) else { return "added" }
            // A move from Docker puts the digest into the name, and the next deploy keeps it beside the name.
            let isSameImage = images[new.image].map { "\(new.image)@\($0)" } == old.image
            if isSameImage { old.image = new.image }
            var fields = Self.fields(of: new, since: old, namingVariables: namingVariables)
            if !isSameImage, new.image == old.image, images[new.image] != earlier.images[old.image] {
                fields.insert(ImageReference(new.image)?.isPushed == true ? "new build" : "newer image", at: 0)
            }
            return fields.isEmpty ? nil : fields.joined(separator: ", ")
        }
        let groups = Dictionary(grouping: names, by: changes).sorted { $0.value[0] < $1.value[0] }
        return groups.compactMap { text, services in text.map { "\(services.joined(separator: ", ")): \($0)" } }
    }

    /// A service's replica count without the effects of `scale` and `stop`; nil if it has none.
    fileprivate func replicasInFile(of service: String) -> Int? {
        release.app.service(named: service).flatMap { $0.isGlobal ? nil : $0.replicas }
    }

    /// The ``Revision/resized`` of this state.
    fileprivate func resizedServices(since earlier: DesiredApp) -> [String: Int] {
        var counts: [String: Int] = [:]
        for name in app.services.map(\.name) {
            guard let old = earlier.replicasInFile(of: name), let new = replicasInFile(of: name), new != old else {
                continue
            }
            counts[name] = new
        }
        return counts
    }

    private static func fields(of new: Service, since old: Service, namingVariables: Bool) -> [String] {
        let files = Set(Set(new.files).symmetricDifference(old.files).map(\.destination)).sorted()
        return new.changedFields(since: old).map { field in
            switch field {
            case "image" where ImageReference.shown(old.image) == ImageReference.shown(new.image): "other image digest"
            case "image": "image \(ImageReference.shown(old.image)) → \(ImageReference.shown(new.image))"
            case "files" where (1...3).contains(files.count): files.map { "file \($0)" }.joined(separator: ", ")
            case "process": processChanges(of: new, since: old, namingVariables: namingVariables)
            case "secret_versions":
                Set(new.secretVersions.keys).union(old.secretVersions.keys).sorted()
                    .filter { new.secretVersions[$0] != old.secretVersions[$0] }
                    .map { "secret \($0)" }.joined(separator: ", ")
            default: field
            }
        }
    }

    /// The most variables that a summary names for one service, and the most characters of each name.
    private static let variableLimits = (count: 10, length: 64)

    /// Names the variables that were added, changed or removed, without their values.
    private static func processChanges(of new: Service, since old: Service, namingVariables: Bool) -> String {
        let prefix = "process.env."
        var declared = new
        declared.process.recreations = old.process.recreations
        let fields = declared.fieldChanges(since: old).map(\.field).filter { $0.hasPrefix("process.") }
        if fields.isEmpty, new.process.recreations != old.process.recreations { return "new containers" }
        let names = fields.filter { $0.hasPrefix(prefix) }.map { $0.dropFirst(prefix.count) }
        var parts = names.prefix(variableLimits.count).map { "variable \($0.prefix(variableLimits.length))" }
        if parts.count < names.count { parts.append("and \(names.count - parts.count) more") }
        if !namingVariables, !names.isEmpty { parts = ["variables"] }
        if names.isEmpty || names.count < fields.count { parts.insert("process", at: 0) }
        return parts.joined(separator: ", ")
    }
}

extension AppHistory {
    /// The images, as `TAG@DIGEST`, whose digests a deploy has looked up. A digest that an earlier version had in an image's name is
    /// left out, because a deploy keeps it without asking the registry.
    package var resolvedImages: Set<String> {
        var (resolved, claimed) = (Set<String>(), Set<String>())
        for release in revisions.reversed().map(\.release) {
            let pinned = release.images.compactMap { ImageReference($0)?.pinned(to: $1).description }
            resolved.formUnion(pinned.filter { !claimed.contains($0) })
            claimed.formUnion(release.app.services.map(\.image))
        }
        return resolved
    }
}
