package import StellarGossip
import StellarStore
import StellarSystem

/// Makes the revision ids that clients see.
///
/// Internally a revision is named by a plain hash of its spec, which includes the environment. A client could use that hash to
/// test guesses of a password, so it gets an HMAC of it under a key that only nodes and admins can read.
package struct RevisionIDs {
    /// nil in an open cluster, which shows the plain hash.
    package let key: GossipKey?

    package init(_ store: any StorePort) {
        key = store.get(.only, from: Tables.revisionKey).flatMap { GossipKey($0) }
    }

    package static func createKey(in store: any StorePort) async throws {
        var random = RandomSource.system
        try await store.write([Tables.revisionKey.put(GossipKey(using: &random).bytes, at: .only)])
    }

    /// Eight hexadecimal digits for the result of ``Revision/id(of:_:)``.
    package func id(for hash: String) -> String {
        guard let code = key?.derived(for: hash).bytes else { return hash }
        return code.prefix(4).map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
    }

    /// The id of an app's current revision.
    package func id(of desired: DesiredApp) -> String { id(for: Revision.id(of: desired.app, desired.images)) }
}
