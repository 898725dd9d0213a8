import StellarCore
package import StellarPlanning
package import StellarState
import StellarStore
import StellarSystem

/// Sets and deletes secrets, and pins them in the commands that deploy a spec.
package struct SecretCommands: Sendable {
    let context: OrchestratorContext

    /// An app's secrets as this node knows them.
    package func secrets(of app: String) -> AppSecrets {
        AppSecrets(of: app, desired: context.cache.current.apps[app], in: context.store)
    }

    /// Stores a value.
    ///
    /// - Parameter replaces: if false, fails if the secret already has a value.
    /// - Returns: the command that updates the services that use the secret; nil if there is nothing to update.
    package func set(
        _ name: String,
        of app: String,
        to value: [UInt8],
        replaces: Bool,
        by requester: Requester
    ) async throws -> AppCommand? {
        try await change(app, by: requester) { secrets in
            guard replaces || secrets.versions[name] == nil else {
                let advice = "to replace it, add --force"
                throw AppError(.alreadyExists, "secret \(app).\(name) already has a value; \(advice)")
            }
            try checkURLs(of: app, accept: value, for: name)
            var random = context.random
            try secrets.set(name, to: value, now: context.clock.unixSeconds, random: &random)
            return try update(for: name, of: app, in: secrets)
        }
    }

    /// Like ``set(_:of:to:replaces:by:)``, with a value from the trash.
    ///
    /// - Parameter item: a `TrashedSecret.item`; nil for the value that was removed last.
    package func setFromTrash(
        _ name: String,
        of app: String,
        item: String?,
        by requester: Requester
    ) async throws -> AppCommand? {
        try await change(app, by: requester) { secrets in
            var random: RandomSource = context.random
            try secrets.setFromTrash(name, item: item, now: context.clock.unixSeconds, random: &random)
            return try update(for: name, of: app, in: secrets)
        }
    }

    private func update(for name: String, of app: String, in secrets: AppSecrets) throws -> AppCommand? {
        guard let pinned = context.cache.current.apps[app]?.app.secretVersions[name],
            let version = secrets.versions[name], version != pinned
        else { return nil }
        try context.cache.current.apps[app]?.checkNoRollout()
        return .changeSecret(app, secret: name, version: version)
    }

    /// Moves a secret that no service uses to the trash.
    ///
    /// - Parameter allowsGenerated: whether a generated value may go although the app has volumes.
    package func delete(
        _ name: String,
        of app: String,
        allowsGenerated: Bool = false,
        by requester: Requester
    ) async throws {
        let stamp: StoreStamp? = try await context.withApp(app) {
            var secrets: AppSecrets = try secrets(of: app, for: requester)
            let value: SecretValue? = secrets.value(of: name, version: secrets.versions[name])
            var random: RandomSource = context.random
            try secrets.moveToTrash(name, now: context.clock.unixSeconds, random: &random)
            // Volumes in the trash are no obstacle: the secret stays there as long as they do, and comes back with them.
            guard !allowsGenerated, value?.isGenerated == true, let volume = volumes(of: app).first else {
                return try await context.store.write(secrets.changes).map(\.stamp).max()
            }
            let steps: Remedy =
                context.cache.current.apps[app] == nil
                ? Remedy("rm", "--volumes", app) : Remedy("volumes", "delete", volume)
            throw Self.refusal(of: "\(app).\(name)", for: "volume \(volume)", advice: "To remove that data: \(steps)")
        }
        // Wait without the app's lock, so that the removals of many secrets wait together.
        guard let stamp else { return }
        let behind: [String] = await context.store.waitConverged(stamp, within: .seconds(3))
            .filter { $0.state == .behind }.map(\.node)
        if !behind.isEmpty { await context.store.sync(with: behind) }
    }

    /// Permanently deletes a secret that no service uses, and its values in the trash.
    ///
    /// - Parameters:
    ///   - isTrashOnly: keeps the secret itself, which may then be in use.
    ///   - allowsGenerated: whether a generated value may go although the app has volumes, even if only in the trash.
    package func purge(
        _ name: String,
        of app: String,
        isTrashOnly: Bool,
        allowsGenerated: Bool,
        by requester: Requester
    ) async throws {
        try await change(app, by: requester) { secrets in
            try requester.requireAdmin(because: "a purge cannot be undone")
            var values: [SecretValue] = secrets.trash.filter { $0.name == name }.map(\.value)
            if !isTrashOnly, let value = secrets.value(of: name, version: secrets.versions[name]) {
                values.append(value)
            }
            var random: RandomSource = context.random
            try secrets.purge(name, isTrashOnly: isTrashOnly, random: &random)
            let trashed: [VolumeID] = context.store.trashedVolumes().map(\.item.status.volume).filter { $0.app == app }
            guard !allowsGenerated, values.contains(where: \.isGenerated),
                let volume = volumes(of: app).first ?? trashed.first
            else { return }
            throw Self.refusal(
                of: "\(app).\(name)",
                for: "volume \(volume)" + (volumes(of: app).isEmpty ? " in the trash" : ""),
                advice: "To delete that data for good: \(Remedy("volumes", "delete", volume, "--purge"))"
            )
        }
    }

    private func volumes(of app: String) -> [VolumeID] {
        let catalog: VolumeCatalog = context.cache.volumeCatalog(of: app)
        return catalog.volumes.filter(catalog.exists)
    }

    private static func refusal(of secret: String, for data: String, advice: String) -> AppError {
        AppError(
            .failedPrecondition,
            "secret \(secret) was generated, and \(data) may be of no use without it, because a later deploy would generate "
                + "another value. \(advice). To remove the secret anyway, add --allow generated-secret"
        )
    }

    /// Brings back an app's secrets from the trash, and returns notes for the user.
    func undelete(of app: String, near removal: Int64?, by requester: Requester) async throws -> [String] {
        guard !context.store.entries(in: Tables.secretTrash, under: app).isEmpty else { return [] }
        let (restored, inUse) = try await change(app, by: requester) { secrets in
            var random = context.random
            return try secrets.restoreFromTrash(near: removal, now: context.clock.unixSeconds, random: &random)
        }
        let steps = "\(Remedy("rm", app)), and then repeat this command"
        var notes = restored.isEmpty ? [] : ["undeleted the secrets \(restored.joined(separator: ", "))"]
        if !inUse.isEmpty {
            notes.append(
                "\(app) now uses other values of \(inUse.joined(separator: ", ")). To get the old ones back: \(steps)"
            )
        }
        return notes
    }

    /// Pins the secrets of a command's spec, and stores their new values. The caller holds the app's lock.
    func prepare(_ command: AppCommand, input: SecretInput) async throws -> AppCommand {
        var secrets = secrets(of: command.app)
        let pinned = try pin(command, in: &secrets, input: input)
        try await context.store.writeAndReplicate(secrets.changes)
        return pinned
    }

    /// Pins the secrets without storing anything.
    ///
    /// - Parameters:
    ///   - values: those that the deploy would upload. A dry run may have only their names, and then assumes no change.
    ///   - empty: the names of the values that are known to be empty.
    func preview(
        _ command: AppCommand,
        uploading values: [String: [UInt8]],
        empty: Set<String> = []
    ) throws -> AppCommand {
        var secrets = secrets(of: command.app)
        let input = SecretInput(
            values: values.filter { !$1.isEmpty || secrets.versions[$0] == nil || empty.contains($0) }
        )
        return try pin(command, in: &secrets, input: input)
    }

    private func pin(_ command: AppCommand, in secrets: inout AppSecrets, input: SecretInput) throws -> AppCommand {
        func pin(_ spec: App) throws -> App {
            try secrets.pin(spec, isRollback: command.isRollback, input: input, now: context.clock.unixSeconds)
        }
        switch command {
        case .deploy(let spec, let services, let extent):
            return .deploy(try pin(spec), keepingScaleOf: services, extent: extent)
        case .update(let spec): return .update(try pin(spec))
        case .rollback(var release):
            release.app = try pin(release.app)
            return .rollback(release)
        case .changeSecret, .scale, .stop, .down, .start, .delete, .restore, .changeGroup: return command
        }
    }

    private func secrets(of app: String, for requester: Requester) throws -> AppSecrets {
        try requester.checkAccess(to: App(name: app))
        try requester.checkAccess(toExisting: context.cache.current.apps[app])
        return secrets(of: app)
    }

    private func change<Result: Sendable>(
        _ app: String,
        by requester: Requester,
        _ body: @escaping @Sendable (inout AppSecrets) throws -> Result
    ) async throws -> Result {
        try await context.withApp(app) {
            var secrets: AppSecrets = try secrets(of: app, for: requester)
            let result = try body(&secrets)
            try await context.store.writeAndReplicate(secrets.changes)
            return result
        }
    }
}
