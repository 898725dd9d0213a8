import StellarAPI
public import StellarPlatform
import SwiftProtobuf

/// A secret without its value, as in `sctl secrets list`.
public struct SecretSummary: ClusterResult {
    /// The secret, as `APP.NAME`.
    public var name: String { document["name"].text }
    /// Identifies the current value, and reveals nothing about it.
    public var version: String { document["version"].text }
    /// When the value was set; nil if the connected node has no value for it.
    public var updateTime: Date? { document["updated_at"].date }
    /// The services that use it.
    public var services: [String] { document["services"].strings }

    public let document: ResultDocument
    public init(document: ResultDocument) { self.document = document }
    public static func accepts(_ document: ResultDocument) -> Bool { document.has("name", "services") }
}

extension ClusterClient {
    /// Deletes the secret `APP.NAME`, unless a service uses it.
    public func deleteSecret(_ name: String) async throws {
        try await call(timeout: Self.queryTimeout) { try await $0.secrets.delete(.with { $0.name = name }) }
    }
}
