import StellarCore
package import StellarPlanning
package import StellarState

/// Chooses the release that a rollback returns to.
package struct Rollbacks: Sendable {
    let commands: CommandRunner

    private var store: any StoreBackend { commands.context.store }

    /// Builds the command that rolls an app back.
    ///
    /// - Parameter version: the release's number, or at least four digits of its id. If empty, see
    ///   ``AppHistory/rollbackTarget(for:)``.
    package func command(for name: String, to version: String) async throws -> AppCommand {
        guard let desired = await commands.latest(name) else { throw AppError.notFound(name) }
        return .rollback(try target(version, of: desired))
    }

    /// Builds the request that undoes one deploy of a site.
    ///
    /// That is a rollback, which keeps the values of secrets. But if the deploy changed nothing else, they are what goes back.
    package func request(undoing deploy: String, of name: String, by requester: Requester) async throws -> ChangeRequest
    {
        guard let desired = await commands.latest(name) else { throw AppError.notFound(name) }
        guard desired.release.app.site?.deploy == deploy else {
            throw AppError(.aborted, "\(name) no longer has the deploy \(quoted(deploy)) (see: \(Remedy("ls")))")
        }
        try desired.checkNotRollingBack()
        guard let (before, after) = AppHistory(of: name, in: store).releases(around: deploy),
            before.hasSameCode(as: desired.release)
        else { return ChangeRequest(.rollback(try target("", of: desired)), by: requester) }
        var request: ChangeRequest = ChangeRequest(.rollback(before), by: requester)
        let (deployed, current): ([String: String], [String: String]) = (
            after.app.secretVersions, desired.release.app.secretVersions
        )
        // A value that was set since then stays.
        for (secret, version) in before.app.secretVersions
        where version != deployed[secret] && deployed[secret] == current[secret] {
            guard let value = store.secret(secret, version: version, of: name) else {
                let advice: String = "set it with: \(Remedy("secrets", "set", "\(name).\(secret)"))"
                throw AppError(.notFound, "the earlier value of secret \(name).\(secret) is gone; \(advice)")
            }
            request.secrets.values[secret] = value.bytes
        }
        return request
    }

    private func target(_ version: String, of desired: DesiredApp) throws -> Release {
        let name: String = desired.name
        let history = AppHistory(of: name, in: store)
        guard version.isEmpty else {
            return try history.release(version, replacing: desired, ids: RevisionIDs(store))
        }
        try desired.checkNotRollingBack()
        guard let target = history.rollbackTarget(for: desired) else {
            let cancel: String = desired.rollout == nil ? "" : ". To cancel its first deploy: \(Remedy("rm", name))"
            throw AppError(
                .notFound,
                "\(name) has no earlier version that worked (see: \(Remedy("history", name)))\(cancel)"
            )
        }
        return target
    }
}

extension DesiredApp {
    /// The user means the version that the app is leaving, not the one before it.
    fileprivate func checkNotRollingBack() throws {
        guard rollout?.update?.isRollback == true || rollout?.phase.failure?.ending == .rolledBack else { return }
        throw AppError(.failedPrecondition, "\(name) is already rolling back (see: \(Remedy("why", name)))")
    }
}

extension AppHistory {
    /// The first release with a site's deploy ID, and the last one before it that worked.
    fileprivate func releases(around deploy: String) -> (before: Release, after: Release)? {
        guard let first = revisions.last(where: { $0.release.app.site?.deploy == deploy }),
            let before = revisions.first(where: { $0.number < first.number && $0.failure.isEmpty })
        else { return nil }
        return (before.release, first.release)
    }

    /// The release that a user has named by its number or id, as the target of a rollback.
    fileprivate func release(_ version: String, replacing desired: DesiredApp, ids: RevisionIDs) throws -> Release {
        let name = desired.name
        var matches = revisions.filter { String($0.number) == version }
        if matches.isEmpty, version.count >= 4 {
            matches = revisions.filter { ids.id(for: $0.release.hash).hasPrefix(version) }
        }
        guard let target = matches.first(where: \.failure.isEmpty) ?? matches.first else {
            throw AppError(.notFound, "\(name) has no version \(version) (see: \(Remedy("history", name)))")
        }
        let candidates = Set(matches.map { ids.id(for: $0.release.hash) }).sorted()
        guard candidates.count == 1 else {
            throw AppError(
                .invalidArgument,
                "\(version) matches several versions; use one of these ids: \(candidates.joined(separator: ", "))"
            )
        }
        if desired.rollout == nil, desired.release.stop == nil, target.release.hasSameCode(as: desired.release) {
            guard target.release.hash != desired.release.hash else {
                throw AppError(.failedPrecondition, "\(name) is already at version \(version)")
            }
            let advice = "A rollback keeps those; to change one: \(Remedy("secrets", "set", "\(name).NAME"))"
            throw AppError(
                .failedPrecondition,
                "version \(target.number) of \(name) differs only in the values of secrets. \(advice)"
            )
        }
        // Without volumes, nothing shows which steps are missing, and a rollback must not be a way around one that failed.
        guard target.failure.isEmpty || target.release.app.services.allSatisfy({ $0.deployRuns.isEmpty }) else {
            throw AppError(
                .failedPrecondition,
                "version \(target.number) of \(name) failed, and a rollback would skip its pre_start steps and jobs. "
                    + "To try it again, deploy it"
            )
        }
        return target.release
    }
}
