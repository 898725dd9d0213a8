import FoundationEssentials
package import StellarAPI
package import StellarCore
package import StellarGossip
package import StellarState
import SwiftProtobuf

/// A requested change to one gossip key.
package struct GossipKeyChange: Sendable, Hashable {
    package var change: KeyChange
    /// nil if the key is identified only by its fingerprint.
    package var key: GossipKey?
    package var fingerprint: String

    package init(_ change: KeyChange, _ key: GossipKey) {
        (self.change, self.key, fingerprint) = (change, key, key.fingerprint)
    }

    package init(removing fingerprint: String) { (change, key, self.fingerprint) = (.remove, nil, fingerprint) }

    /// - Throws: `StellarError`, `invalidArgument`.
    package init(_ request: PeerNodeChangeKeysRequest) throws(StellarError) {
        let (key, fingerprint) = (request.key, request.fingerprint)
        switch request.change {
        case .add: change = .add
        case .use: change = .use
        case .remove: change = .remove
        case .unknown, .UNRECOGNIZED:
            throw StellarError(.invalidArgument, "invalid change: specify add, use or remove")
        }
        guard !key.isEmpty else {
            guard change != .add, !fingerprint.isEmpty else {
                throw StellarError(.invalidArgument, "no key specified")
            }
            (self.key, self.fingerprint) = (nil, fingerprint)
            return
        }
        guard let bytes = GossipKey(Array(key)) else {
            throw StellarError(.invalidArgument, "invalid key size of \(key.count) bytes: use 16, 24 or 32 bytes")
        }
        (self.key, self.fingerprint) = (bytes, bytes.fingerprint)
    }

    /// The request that applies this change on another node.
    package var request: PeerNodeChangeKeysRequest {
        .with {
            switch change {
            case .add: $0.change = .add
            case .use: $0.change = .use
            case .remove: $0.change = .remove
            }
            if let key { $0.key = Data(key.bytes) }
            $0.fingerprint = fingerprint
        }
    }
}
