package import StellarAPI
import StellarCore
public import StellarPlatform
import SwiftProtobuf

/// A secret without its value, as in `sctl secrets list`.
public struct SecretSummary: ClusterResult {
    /// The secret, as `APP.NAME`.
    public var name: String { document["name"].text }
    /// Identifies the current value or the item in the trash, and reveals nothing about it.
    public var version: String { document["version"].text }
    /// When the value was set; nil if the connected node has no value for it.
    public var updateTime: Date? { document["updated_at"].date }
    /// The services that use it.
    public var services: [String] { document["services"].strings }
    /// When the value was removed; nil unless it is in the trash.
    public var trashTime: Date? { document["trashed_at"].date }

    public let document: ResultDocument
    public init(document: ResultDocument) { self.document = document }
    public static func accepts(_ document: ResultDocument) -> Bool { document.has("name", "services") }
}

extension ClusterClient {
    /// Moves the secret `APP.NAME` to the trash, unless a service uses it, or it was generated and the app has volumes.
    public func deleteSecret(_ name: String) async throws {
        try await deleteSecret(name, allowingGeneratedSecret: false)
    }

    /// Moves the secret `APP.NAME` to the trash, unless a service uses it. The trash keeps it for a day.
    ///
    /// - Throws: `StellarError` with the code `failedPrecondition` if the value was generated and the app has volumes, whose
    ///   data may need it, unless `allowingGeneratedSecret` is true.
    public func deleteSecret(_ name: String, allowingGeneratedSecret: Bool) async throws {
        var request: SecretsDeleteRequest = SecretsDeleteRequest()
        request.name = name
        request.toTrash = true
        request.allowGeneratedSecret = allowingGeneratedSecret
        try await call(timeout: Self.queryTimeout) { try await $0.secrets.delete(request) }
    }

    /// Permanently deletes the secret `APP.NAME` and its values in the trash, or only those. This needs the `admin` role.
    ///
    /// - Throws: `StellarError` with the code `failedPrecondition` if a value was generated and the app has volumes, even
    ///   if only in the trash, unless `allowingGeneratedSecret` is true.
    public func purgeSecret(
        _ name: String,
        trashOnly: Bool = false,
        allowingGeneratedSecret: Bool = false
    ) async throws {
        var request: SecretsDeleteRequest = SecretsDeleteRequest()
        request.name = name
        request.purge = true
        request.trashOnly = trashOnly
        request.allowGeneratedSecret = allowingGeneratedSecret
        // This fails on a node that knows no purge, and would delete the secret itself in place of its trash.
        _ = try await listSecretTrash([String(name.prefix { $0 != "." })])
        try await call(timeout: Self.queryTimeout) { try await $0.secrets.delete(request) }
    }

    /// Returns the values in the trash of `APP`, or with nil, of all apps.
    public func trashedSecrets(of app: String? = nil) async throws -> Listing<SecretSummary> {
        Listing(json: try await listSecretTrash(app.map { [$0] } ?? []))
    }

    /// Gives the secret `APP.NAME` a value from the trash, and waits for the rolling update of the services that use it.
    ///
    /// - Parameters:
    ///   - name: The secret. Its current value, if it has one, goes to the trash.
    ///   - item: The ``SecretSummary/version`` of a value in the trash. The default is the value that was removed last.
    ///   - progress: Receives the progress.
    @discardableResult
    public func undeleteSecret(
        _ name: String,
        item: String? = nil,
        progress: @escaping ProgressHandler = { _ in }
    ) async throws -> DeployResult {
        var request: SecretsSetRequest = SecretsSetRequest()
        request.name = name
        request.fromTrash = true
        request.item = item ?? ""
        return try await follow(progress) { try await $0.secrets.set(request, $1) }
    }

    /// - Parameter apps: none for all apps.
    package func listSecretTrash(_ apps: [String]) async throws -> Gathered<SecretsSecret> {
        var all: Gathered<SecretsSecret> = Gathered()
        for app in Set(apps).sorted().nonEmpty ?? [""] {
            let request: SecretsListRequest = .with { ($0.name, $0.trash) = (app, true) }
            let response: SecretsListResponse = try await query { try await $0.secrets.list(request) }
            // A node of version 0.6 ignores the option, and lists the current secrets.
            guard response.secrets.allSatisfy(\.hasTrashedAt) else {
                throw StellarError(
                    .failedPrecondition,
                    "the connected node is too old to list or purge the trash of secrets; upgrade it: \(Remedy("cluster", "upgrade"))"
                )
            }
            all.items += response.secrets
            all.missing = (all.missing + response.missing).merged
        }
        return all
    }
}
