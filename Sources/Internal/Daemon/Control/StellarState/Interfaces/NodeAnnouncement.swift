import StellarAPI
package import StellarCore
import StellarGossip
import StellarSystem
import SwiftProtobuf

/// Why a node that is up cannot keep the statuses of its replicas up to date.
package enum StatusFault: UInt32, Sendable {
    /// containerd is down or hangs.
    case runtime = 1
    /// A status has changed, but the disk is full or read-only.
    case disk = 2

    /// Completes a sentence that starts with the node's name.
    package var explanation: String {
        switch self {
        case .runtime: "cannot list its containers"
        case .disk: "cannot write to its disk"
        }
    }
}

/// A node's gossip metadata: a protobuf `io.stellar.element.v1.Peer`, which memberlist limits to 512 bytes.
package struct NodeAnnouncement: Sendable, Hashable {
    /// The API address as `host:port`; empty for a member without an API, such as a Serf agent.
    package var address: String
    package var labels: Labels
    /// Whether the node cannot run containers and its disk is too full to record that in the store, so gossip must announce
    /// it.
    package var isUnfit = false
    package var statusFault: StatusFault?
    /// Whether the data directory's disk is full or read-only right now. Unlike ``isUnfit``, this moves no running replicas.
    package var isDiskFull = false
    package var featureLevel = FeatureLevel.current

    package init(address: String, labels: Labels = Labels()) {
        self.address = address
        self.labels = labels
    }

    /// Decodes untrusted metadata. Malformed input gives an empty address.
    package init(metadata: [UInt8]) {
        guard let peer = try? ElementPeer(serializedBytes: metadata), let address = HostPort(peer.address) else {
            self.init(address: "")
            return
        }
        self.init(address: address.description, labels: Labels(peer.labels))
        isUnfit = peer.unfit
        isDiskFull = peer.diskFull
        statusFault = StatusFault(rawValue: peer.statusFault)
        featureLevel = peer.featureLevel
    }

    /// Encodes the announcement with as many labels as fit, in key order. `left` lists the keys of the omitted labels.
    package func metadata(limit: Int = WireLimits.metadata) throws -> (bytes: [UInt8], left: [String]) {
        var options = BinaryEncodingOptions()
        options.useDeterministicOrdering = true
        var peer = ElementPeer()
        (peer.address, peer.unfit, peer.featureLevel) = (address, isUnfit, featureLevel)
        peer.statusFault = statusFault?.rawValue ?? 0
        peer.diskFull = isDiskFull
        var bytes: [UInt8] = try peer.serializedBytes(options: options)
        guard bytes.count <= limit else {
            throw StellarError(.invalidArgument, "GRPCAddress: \"\(address)\" is too long to advertise")
        }
        var left: [String] = []
        for (key, value) in labels.dictionary.sorted(by: { $0.key < $1.key }) {
            var longer = peer
            longer.labels[key] = value
            let encoded: [UInt8] = try longer.serializedBytes(options: options)
            if encoded.count <= limit {
                (peer, bytes) = (longer, encoded)
            } else {
                left.append(key)
            }
        }
        return (bytes, left)
    }
}
