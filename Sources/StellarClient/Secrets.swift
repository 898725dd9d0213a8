package import StellarAPI
public import StellarPlatform
import SwiftProtobuf

/// A secret, without its value.
public struct SecretSummary: Sendable, Hashable, Codable {
    /// The secret, as `APP.NAME`.
    public var name: String
    /// Identifies the current value, and reveals nothing about it.
    public var version: String
    /// When the value was set; nil if the connected node has no value for it.
    public var updateTime: Date?
    /// The services that use it.
    public var services: [String] = []
    package var source = SourceMessage(SecretsSecret())

    private enum CodingKeys: CodingKey {
        case name, version, updateTime, services
    }

    fileprivate init(_ secret: SecretsSecret) {
        self.init(name: secret.name, version: secret.version)
        updateTime = secret.hasUpdatedAt ? secret.updatedAt.date : nil
        services = secret.services
        source = SourceMessage(secret)
    }

    /// Creates a value, as for a test.
    public init(name: String, version: String) {
        self.name = name
        self.version = version
    }
}

extension ClusterClient {
    /// Returns the secrets of an app, or with nil, of all apps. Nothing returns their values.
    public func secrets(of app: String? = nil) async throws -> [SecretSummary] {
        try await query { try await $0.secrets.list(.with { $0.name = app ?? "" }) }.secrets.map { SecretSummary($0) }
    }

    /// Deletes the secret `APP.NAME`, unless a service uses it.
    public func deleteSecret(_ name: String) async throws {
        try await call(timeout: Self.queryTimeout) { try await $0.secrets.delete(.with { $0.name = name }) }
    }
}
