import StellarCore
import StellarNet
import StellarStore

/// The node-local bucket, which is not replicated.
private let localBucket = "stellar.v1.local"

/// Persists the confirmed claim, so that containers can start after a restart without waiting for other nodes.
enum StoredClaim {
    private static let key = "settled-subnet"

    static func read(_ connection: Connection) throws -> SubnetClaim? {
        guard let value = try Buckets(connection).entries(in: localBucket, prefix: key).first?.value else { return nil }
        let words = String(decoding: value, as: UTF8.self).split(separator: " ", maxSplits: 2)
        guard words.count == 3, let stamp = UInt64(words[0]), let subnet = IPv4Subnet(String(words[1])) else {
            return nil
        }
        return SubnetClaim(node: String(words[2]), subnet: subnet, stamp: stamp)
    }

    static func write(_ claim: SubnetClaim?, _ connection: Connection) throws {
        guard let claim else { return try Buckets(connection).remove(key, in: localBucket) }
        let text = "\(claim.stamp) \(claim.subnet) \(claim.node)"
        try Buckets(connection).set(key, in: localBucket, to: Array(text.utf8))
    }
}

/// Persists the subnet that this node's containers are using; see ``SubnetMove``.
enum ContainerSubnet {
    private static let key = "placed-subnet"

    static func read(_ connection: Connection) throws -> IPv4Subnet? {
        guard let value = try Buckets(connection).entries(in: localBucket, prefix: key).first?.value else { return nil }
        return IPv4Subnet(String(decoding: value, as: UTF8.self))
    }

    static func write(_ subnet: IPv4Subnet, _ connection: Connection) throws {
        try Buckets(connection).set(key, in: localBucket, to: Array("\(subnet)".utf8))
    }
}
