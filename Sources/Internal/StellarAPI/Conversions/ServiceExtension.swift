public import StellarCore
import SwiftProtobuf

/// The containerd extension that stores a service's spec on each of its containers.
///
/// This makes it possible to list running services from containerd alone. The key and the type URL are the same as in
/// the original Stellar.
public enum ServiceExtension {
    /// The key in a container's `extensions` map.
    public static let key = "stellar.io/extensions/Service"
    /// The type URL of the extension, without a prefix.
    public static let typeURL = "stellar.services.runtime.v1.Service"

    /// Encodes a service as the extension's value, a deterministically serialized `RuntimeService`.
    public static func encode(_ service: Service) -> [UInt8] {
        RuntimeService(service).deterministicBytes()
    }

    /// Decodes the extension's value. The service is not validated.
    ///
    /// - Throws: `SwiftProtobuf.BinaryDecodingError` if `bytes` is not a serialized `RuntimeService`.
    public static func decode(_ bytes: [UInt8]) throws -> RuntimeService {
        try RuntimeService(serializedBytes: bytes)
    }
}
