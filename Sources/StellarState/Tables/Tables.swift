package import StellarAPI
package import StellarCore
package import StellarNet
import StellarStore

/// Every kind of record in the replicated store.
///
/// To add one, define its `Codable` value, declare its table here, and list the table in ``all``.
package enum Tables {
    /// Datastore writes, restores and `sctl cluster forget` take their rules from this list.
    package static let all: [TableLayout] = [
        apps.layout, rollouts.layout, confirmed.layout, placements.layout, history.layout,
        pendingCommands(of: Never.self).layout,
        nodeInfo.layout, nodeNetwork.layout, nodeProxy.layout, nodeSchedule.layout, nodeTrouble.layout,
        replicas.layout, volumes.layout,
        subnets.layout, routes.layout, dnsRecords.layout,
        proxyFiles.layout, proxyGeneration.layout,
        admissionWindow.layout, joinTokens.layout, credentials.layout, revokedCertificates.layout,
        removedNodes.layout, gossipKeyTime.layout, revisionKey.layout,
    ]

    // MARK: Apps
    // `AppRecords` explains how the first four are merged.

    /// The result of each app's latest command, by app.
    package static let apps = Table<String, DesiredApp>(
        "apps",
        bucket: StoreBucket.apps,
        codec: .json,
        restore: .replace
    )
    package static let rollouts = Table<RolloutStatusKey, DesiredApp>(
        "rollouts",
        bucket: StoreBucket.rollouts,
        codec: .json,
        restore: .replace
    )
    /// The last state of each app that a user was told had succeeded, by app.
    package static let confirmed = Table<String, DesiredApp>(
        "confirmed app states",
        bucket: StoreBucket.confirmed,
        codec: .json,
        restore: .replace
    )
    /// A restore keeps the existing records, so that a replica stays with its volumes if they have moved since the backup.
    package static let placements = Table<PlacementKey, ReplicaPlacement>(
        "replica placements",
        bucket: StoreBucket.placements,
        codec: .json,
        restore: .addMissing
    )
    /// Recent revisions, by app and ``Revision/id(of:_:)``.
    package static let history = Table<NestedKey<String>, Revision>(
        "app history",
        bucket: StoreBucket.history,
        codec: .json,
        restore: .replace
    )

    /// The commands that a node is still preparing, by node and app. The orchestrator defines the value.
    package static func pendingCommands<Value: Codable>(of _: Value.Type) -> Table<NestedKey<String>, Value> {
        nodeTable("commands/")
    }

    // MARK: Nodes

    /// Each node's hardware. A tombstone here means that the node was forgotten.
    package static let nodeInfo: Table<String, NodeCapacity> = nodeTable("info/")
    package static let nodeNetwork: Table<String, NetworkStatus> = nodeTable("network/")
    /// Present while the node's proxy is running or could be started.
    package static let nodeProxy: Table<String, ProxyReadiness> = nodeTable("proxy/")
    /// Present while the node is cordoned or draining. Unlike the other node tables, any node may write it.
    package static let nodeSchedule: Table<String, NodeSchedule> = nodeTable("schedule/")
    /// Present while the node cannot run containers.
    package static let nodeTrouble: Table<String, NodeTrouble> = nodeTable("trouble/")
    package static let replicas: Table<NestedKey<ContainerID>, ReplicaStatus> = nodeTable("replicas/")
    package static let volumes: Table<NestedKey<VolumeID>, VolumeStatus> = nodeTable("volumes/")

    private static func nodeTable<Key, Value: Codable>(_ prefix: String) -> Table<Key, Value> {
        Table("node status", bucket: StoreBucket.nodes, prefix: prefix, codec: .json, owner: .node)
    }

    // MARK: Network
    // Clients of the original Stellar read these three through the Datastore service, so their formats are fixed.

    /// The subnet that each node claims. Not restored, because a backup may come from a cluster with other nodes.
    package static let subnets = Table<String, IPv4Subnet>(
        "subnets and routes",
        bucket: StoreBucket.network,
        prefix: "subnets.",
        codec: .text,
        owner: .node
    )
    /// Routes that operators added, by destination.
    package static let routes = Table<IPv4Subnet, AddedRoute>(
        "subnets and routes",
        bucket: StoreBucket.network,
        prefix: "routes.",
        codec: .route,
        restore: .addMissing
    )
    /// DNS records that users added, by name in lower case.
    package static let dnsRecords = Table<String, [Record]>(
        "DNS records",
        bucket: StoreBucket.nameserver,
        codec: TableCodec(encode: StoredRecords.encode, decode: StoredRecords.decode),
        owner: .clients,
        restore: .replace
    )

    // MARK: Proxy

    /// Caddy's certificates and keys, by path in its storage. `SharedCertificates` encrypts them with the gossip key.
    package static let proxyFiles = Table<String, [UInt8]>(
        "proxy certificates",
        bucket: StoreBucket.proxy,
        prefix: "files/",
        codec: .bytes,
        restore: .replace
    )
    /// A random value that changes whenever the CA for private host names is replaced.
    package static let proxyGeneration = Table<SingleKey, String>(
        "proxy certificates",
        bucket: StoreBucket.proxy,
        prefix: "authority-generation",
        codec: .json,
        restore: .replace
    )

    // MARK: Access

    /// The period in which hosts join without approval, by kind of window.
    package static let admissionWindow: Table<String, AccessWindow> = accessTable("window/", codec: .json)
    /// By token id.
    package static let joinTokens: Table<String, AccessToken> = accessTable("token/", codec: .json)
    /// By `role/name/start of the fingerprint`.
    package static let credentials: Table<String, AccessCredential> = accessTable("credential/", codec: .json)
    /// The name of each revoked certificate's owner, by fingerprint.
    package static let revokedCertificates: Table<String, String> = accessTable("revoked/", codec: .json)
    /// Nodes that an operator removed from the cluster. The value is always true.
    package static let removedNodes: Table<String, Bool> = accessTable("removed/", codec: .json)
    /// When the gossip key was last changed, in seconds since 1970.
    package static let gossipKeyTime: Table<SingleKey, Int64> = accessTable("gossip-key", codec: .json)
    /// The secret key of ``RevisionIDs``.
    static let revisionKey: Table<SingleKey, [UInt8]> = accessTable("revision-key", codec: .bytes)

    /// Access records are never restored, because that would bring back logins that were revoked after the backup.
    private static func accessTable<Key, Value>(_ prefix: String, codec: TableCodec<Value>) -> Table<Key, Value> {
        Table("access records", bucket: StoreBucket.access, prefix: prefix, codec: codec)
    }
}

extension TableCodec where Value == AddedRoute {
    /// `<CIDR>:<target address>`
    fileprivate static var route: Self {
        Self {
            Array("\($0.destination):\($0.target)".utf8)
        } decode: { bytes in
            let parts = String(decoding: bytes, as: UTF8.self).split(separator: ":").map(String.init)
            guard parts.count == 2, let destination = IPv4Subnet(parts[0]), let target = IPv4Address(parts[1]) else {
                return nil
            }
            return AddedRoute(destination: destination, target: target)
        }
    }
}
