package import StellarGossip
import StellarStore
import StellarSystem

/// Computes the revision ids that clients see.
///
/// Internally a revision is identified by a plain hash of its spec, which includes environment variables. A client could use
/// that hash to test guesses of a password. Clients therefore get an HMAC of the hash, under a key that only nodes and
/// admins can read.
package struct RevisionIDs {
    /// The HMAC key. Until a new cluster has created it, it is nil and clients see the plain hash.
    package let key: GossipKey?

    package init(_ store: any StoreBackend) {
        key = store.get(.only, from: Tables.revisionKey).flatMap { GossipKey($0) }
    }

    package static func createKey(in store: any StoreBackend) async throws {
        var random = RandomSource.system
        try await store.write([Tables.revisionKey.put(GossipKey(using: &random).bytes, at: .only)])
    }

    /// Converts an internal hash from ``Release/hash(of:_:)`` to the id that clients see: eight hexadecimal digits.
    package func id(for hash: String) -> String {
        guard let code = key?.derived(for: hash).bytes else { return hash }
        return code.prefix(4).map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
    }

}
