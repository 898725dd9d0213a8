package import StellarCore
package import StellarStore

/// One entry in an app's history: a deployed spec, with the image digests that it used.
///
/// Only ``failure``, ``wasLost`` and ``commit`` change after the entry is written.
package struct Revision: StoredValue {
    /// The origin of a version's code, which determines the ``commit``.
    package enum Source {
        case project(GitCommit?)
        /// The entry with this number.
        case version(String)
        /// A backup, or the state before a rollout. The history may no longer have it.
        case earlierState
        case currentVersion
    }

    /// Counts the app's entries from 1. Concurrent commands on different nodes can use the same number.
    package var number: Int
    /// The node that ran the command.
    package var node: String
    /// When the command ran, in seconds since 1970.
    package var time: Int64
    package var command: String
    package var app: App
    /// The digest of each image tag in ``app``.
    package var images: [String: String]
    /// The result of ``id(of:_:)`` for ``app`` and ``images``.
    package var hash: String
    /// The ``hash`` of the last fully deployed revision before this one, which is the default target of a rollback.
    package var predecessor: String?
    /// The differences from the revision that this one replaced, one line for each service. Every role sees them.
    package var changes: [String]
    /// The ``changes`` with the names of variables, which the `view` role must not see; nil if no variable changed.
    package var detailedChanges: [String]?
    /// Why the rollout of this revision was rolled back or abandoned; empty if the rollout did not fail.
    package var failure = ""
    /// Whether more than secret values changed; nil if version 0.4.0 wrote the entry.
    var changesCode: Bool?
    /// The replica counts that the app file changed, by service; nil if it changed none.
    var resized: [String: Int]?
    /// True if the entry was among ``AppHistory/lost(in:)``, and the user has chosen a version since.
    package var wasLost: Bool?
    /// Not part of ``app``, so that a new commit alone changes nothing.
    package var commit: GitCommit?

    fileprivate var key: NestedKey<String> { NestedKey(app.name, "\(number)/\(node)") }

    /// Whether a rollback to this revision would change nothing. A rollback keeps the current values of secrets.
    package func hasSameCode(as desired: DesiredApp) -> Bool {
        desired.hasSameCode(as: app, images: images)
    }

    /// Whether the app file of `desired` agrees with the counts that this revision changed.
    fileprivate func hasReplicaCounts(of desired: DesiredApp) -> Bool {
        (resized ?? [:]).allSatisfy { desired.replicasInFile(of: $0.key) == $0.value }
    }

    /// Hashes an app's spec and image digests, ignoring replica counts. For internal use only: the hash covers secrets in
    /// the environment, so clients get the keyed hash from ``RevisionIDs`` instead.
    package static func id(of app: App, _ images: [String: String]) -> String {
        var app = app.pinned(to: images)
        for index in app.services.indices { app.services[index].replicas = 1 }
        return String(fingerprint(of: AppFile.node(of: app).text(indented: false)).prefix(8))
    }
}

/// The recent revisions of one app. Each command that changes the app's spec, its images or the replica counts in
/// its file adds an entry, including a rollback.
package struct AppHistory {
    /// The number of entries kept for each app.
    package static let limit = 10

    /// Newest first.
    package let revisions: [Revision]
    private let store: any StoreBackend

    package init(of name: String, in store: any StoreBackend) {
        self.store = store
        revisions = store.rows(in: Tables.history, under: name).map(\.value)
            .sorted { ($0.number, $0.time, $0.node) > ($1.number, $1.time, $1.node) }
    }

    /// The entry of the app's desired state.
    package func current(in desired: DesiredApp) -> Revision? {
        let hash = desired.revisionHash
        // A lost deploy has the same hash if it changed only replica counts.
        let own = revisions.first { $0.hash == hash && $0.failure.isEmpty && $0.hasReplicaCounts(of: desired) }
        // A secret that was changed on the other side of a network partition gives a state that no command has recorded.
        return own ?? revision(withHash: hash)
            ?? revisions.first { $0.failure.isEmpty && $0.hasSameCode(as: desired) }
    }

    /// The versions that a concurrent command has displaced, until the next deploy or rollback. Newest first.
    package func lost(in desired: DesiredApp) -> [Revision] {
        unknown(to: desired).filter { revision in
            let hasOtherCode = revision.changesCode == true && !revision.hasSameCode(as: desired)
            return revision.failure.isEmpty && (hasOtherCode || !revision.hasReplicaCounts(of: desired))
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
                    && (revision.changesCode == true || revision.resized != nil)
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
        return (versions + removals).map { "\($0) was lost to a concurrent command. See: sctl history \(name)" }
    }

    /// The entries that did not lead to `desired`.
    private func unknown(to desired: DesiredApp) -> [Revision] {
        guard let lineage = desired.lineage else { return [] }
        return revisions.filter { revision in
            guard !lineage.contains(revision.key.child), let entry = store.entry(revision.key, in: Tables.history)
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
        next.lineage?.append(contentsOf: unknown(to: previous).map(\.key.child))
        let removals = AppRemoval.lost(in: previous, store: store).map { Tables.removals.delete($0.key) }
        return removals
            + lost(in: previous).map { revision in
                var revision = revision
                revision.wasLost = true
                return Tables.history.put(revision, at: revision.key)
            }
    }

    /// The last revision that was fully deployed before the current one, and differs from it in more than secret values.
    package func rollbackTarget(for desired: DesiredApp) -> Revision? {
        rollbackTarget(for: desired, startingAt: current(in: desired)?.predecessor)
    }

    private func rollbackTarget(for desired: DesiredApp, startingAt hash: String?) -> Revision? {
        guard let first = hash.flatMap(revision(withHash:)) else { return nil }
        let chain = sequence(first: first) { $0.predecessor.flatMap(revision(withHash:)) }.prefix(revisions.count)
        // Entries in the middle of the chain may have expired.
        return (Array(chain) + revisions.filter { $0.failure.isEmpty && $0.number < first.number }).first {
            !$0.hasSameCode(as: desired)
        }
    }

    /// Numbers `next`, and returns the writes that record it in the history.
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
        let hash = next.revisionHash
        let resized = previous.flatMap(next.resizedServices)
        guard hash != previous?.revisionHash || resized != nil else { return completeCommit(of: next, from: source) }
        // Only the first step of a restore is a new version. A rollback must not return to one of the others.
        if let hold = previous?.restore, next.restore?.id ?? hold.id == hold.id { return [] }
        next.latestRevision = min(next.latestRevision, .max - 1) + 1
        var writes: [StoreChange] = []
        var predecessor = previous.map { current(in: $0)?.hash ?? $0.revisionHash }
        if let previous, let rollout = previous.rollout, previous.rollbackReason.isEmpty {
            // This command interrupts a rollout, so the previous revision was never fully deployed.
            let reason = rollout.reason.isEmpty ? "its rollout was not completed" : rollout.reason
            writes = mark(previous, failure: reason)
            predecessor = rollout.former.first.map { Revision.id(of: $0.app, $0.images) }
        }
        // A cluster restore brings back the history before the app.
        if previous == nil || predecessor == hash { predecessor = revision(withHash: hash)?.predecessor }
        let changes = previous.map { next.changeSummary(since: $0, namingVariables: false) }
        let hasSameVariables = next.app.services.allSatisfy {
            $0.process.env == previous?.app.service(named: $0.name)?.process.env
        }
        let detailedChanges = hasSameVariables ? changes : previous.map { next.changeSummary(since: $0) }
        let entry = Revision(
            number: next.latestRevision,
            node: node,
            time: time,
            command: next.commandText,
            app: next.app,
            images: next.images,
            hash: hash,
            predecessor: predecessor,
            changes: changes ?? [],
            detailedChanges: detailedChanges == changes ? nil : detailedChanges,
            changesCode: previous?.hasSameCode(as: next.app, images: next.images) != true,
            resized: resized,
            commit: commit(of: next, from: source, replacing: previous)
        )
        next.lineage?.append(entry.key.child)
        // Keep the rollback target, however many deploys have failed since.
        let kept = Set(
            [predecessor.flatMap(revision(withHash:)), rollbackTarget(for: next, startingAt: predecessor)].compactMap {
                $0?.key
            }
        )
        let expired = revisions.filter { !kept.contains($0.key) }.dropFirst(Self.limit - 1 - kept.count)
        return writes + [Tables.history.put(entry, at: entry.key)] + expired.map { Tables.history.delete($0.key) }
    }

    private func commit(
        of next: DesiredApp,
        from source: Revision.Source,
        replacing previous: DesiredApp?
    ) -> GitCommit? {
        switch source {
        case .project(let commit): return commit
        case .currentVersion: return previous.flatMap(current)?.commit
        case .earlierState: return current(in: next)?.commit
        case .version(let number):
            let entries = revisions.filter { String($0.number) == number }
            return (entries.first { $0.hasSameCode(as: next) } ?? entries.first)?.commit
        }
    }

    /// Gives an unchanged version its commit, if it was first deployed without one or before its changes were committed.
    private func completeCommit(of desired: DesiredApp, from source: Revision.Source) -> [StoreChange] {
        guard case .project(let commit?) = source, !commit.isDirty, var entry = current(in: desired),
            entry.commit?.isDirty != false
        else { return [] }
        entry.commit = commit
        return [Tables.history.put(entry, at: entry.key)]
    }

    /// The write that sets ``Revision/failure`` in the newest entry of `desired`, or no write if nothing would change.
    package func mark(_ desired: DesiredApp, failure: String) -> [StoreChange] {
        let hash = desired.revisionHash
        guard var revision = revisions.first(where: { $0.hash == hash }), revision.failure != failure else { return [] }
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
        var missing = Set(desired.lineage ?? [])
        var restored: [Revision] = []
        for revision in deleted where missing.remove(revision.key.child) != nil {
            if var other = revisions.first(where: { $0.key == revision.key }) {
                guard other.hash != revision.hash else { continue }
                // The app was created again after its deletion, and counted from 1. That deploy is lost too.
                latest = min(latest, .max - 1) + 1
                other.number = latest
                restored.append(other)
            }
            restored.append(revision)
        }
        return restored.map { Tables.history.put($0, at: $0.key) }
    }

    /// The newest entry with this hash, preferring those that did not fail.
    private func revision(withHash hash: String) -> Revision? {
        let matches = revisions.filter { $0.hash == hash }
        return matches.first(where: \.failure.isEmpty) ?? matches.first
    }
}

extension DesiredApp {
    /// The ``Revision/hash`` of this state.
    package var revisionHash: String { Revision.id(of: app, images) }

    /// The differences from an earlier state, one line for each service: `web: image nginx:1 → nginx:2, variable PORT`.
    package func changeSummary(since earlier: DesiredApp, namingVariables: Bool = true) -> [String] {
        let names = Set((app.services + earlier.app.services).map(\.name)).sorted()
        return names.compactMap { name in
            guard let new = app.service(named: name) else { return "\(name): removed" }
            guard var old = earlier.app.service(named: name) else { return "\(name): added" }
            // A move from Docker puts the digest into the name, and the next deploy keeps it beside the name.
            let isSameImage = images[new.image].map { "\(new.image)@\($0)" } == old.image
            if isSameImage { old.image = new.image }
            var fields = Self.fields(of: new, since: old, namingVariables: namingVariables)
            if !isSameImage, new.image == old.image, images[new.image] != earlier.images[old.image] {
                fields.insert("image (different build, same tag)", at: 0)
            }
            return fields.isEmpty ? nil : "\(name): \(fields.joined(separator: ", "))"
        }
    }

    /// A service's replica count without the effects of `scale` and `stop`; nil if it has none, or it is unknown.
    fileprivate func replicasInFile(of service: String) -> Int? {
        guard app.service(named: service)?.isGlobal == false else { return nil }
        if let declaredReplicas { return declaredReplicas[service] ?? 1 }
        return scaled.contains(service) ? nil : wantedReplicas(of: service)
    }

    /// The ``Revision/resized`` of this state.
    fileprivate func resizedServices(since earlier: DesiredApp) -> [String: Int]? {
        guard declaredReplicas != earlier.declaredReplicas else { return nil }
        var counts: [String: Int] = [:]
        for name in app.services.map(\.name) {
            guard let old = earlier.replicasInFile(of: name), let new = replicasInFile(of: name), new != old else {
                continue
            }
            counts[name] = new
        }
        return counts.nonEmpty
    }

    private static func fields(of new: Service, since old: Service, namingVariables: Bool) -> [String] {
        let files = Set(Set(new.files).symmetricDifference(old.files).map(\.destination)).sorted()
        return new.changedFields(since: old).map { field in
            switch field {
            case "image": "image \(short(old.image)) → \(short(new.image))"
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
        let fields = new.fieldChanges(since: old).map(\.field).filter { $0.hasPrefix("process.") }
        let names = fields.filter { $0.hasPrefix(prefix) }.map { $0.dropFirst(prefix.count) }
        var parts = names.prefix(variableLimits.count).map { "variable \($0.prefix(variableLimits.length))" }
        if parts.count < names.count { parts.append("and \(names.count - parts.count) more") }
        if !namingVariables, !names.isEmpty { parts = ["variables"] }
        if names.isEmpty || names.count < fields.count { parts.insert("process", at: 0) }
        return parts.joined(separator: ", ")
    }

    /// An image name without Docker Hub's default prefix.
    private static func short(_ image: String) -> String {
        ["docker.io/library/", "docker.io/"].first { image.hasPrefix($0) }.map { String(image.dropFirst($0.count)) }
            ?? image
    }
}

extension DesiredApp {
    /// Whether another version differs only in its replica counts and the values of its secrets.
    package func hasSameCode(as other: App, images otherImages: [String: String]) -> Bool {
        Revision.id(of: app.withoutSecretVersions, images) == Revision.id(of: other.withoutSecretVersions, otherImages)
    }
}
