public import StellarCore

/// The containerd extension that stores a service's spec on each of its containers.
///
/// This makes it possible to list running services from containerd alone.
public enum ServiceExtension {
    /// The key in a container's `extensions` map, and the extension's type URL.
    public static let key = "stellar.io/extensions/Service"

    /// Encodes a service as the extension's value: JSON in the format of the app file.
    public static func encode(_ service: Service) -> [UInt8] {
        Array(AppFile.node(of: service).text(indented: false).utf8)
    }

    /// Decodes the extension's value, or returns `nil` if it is malformed. The service is not validated.
    public static func decode(_ bytes: [UInt8]) -> Service? {
        try? AppFile.decodeStoredService(AppFile.document(bytes))
    }
}
