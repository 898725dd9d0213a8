import FoundationEssentials
import StellarAPI
import StellarCore
import StellarGossip
import StellarPeers
import StellarPlanning
import StellarRPC
import StellarState
import StellarStore

/// The store's records, and the keys that are needed to use them. It is not encrypted, so never write it to a file.
struct ClusterState: Sendable, Codable {
    private struct Entry: Codable {
        var bucket: String
        var key: String
        var value: Data
        var stamp: StoreStamp
        var origin: String
    }

    private enum CodingKeys: String, CodingKey {
        case cluster, nodes
        case stored = "records"
        case authorityFile = "authority"
        case keys = "gossipKeys"
    }

    private var stored: [Entry]
    /// The cluster's id; nil in simulations.
    private(set) var cluster: String?
    /// The CA's certificate and key, in PEM. Logins and generated secrets depend on it.
    private var authorityFile: String?
    private var keys: [Data] = []
    /// The addresses of each node's API, by name.
    private(set) var nodes: [String: [String]] = [:]

    init(entries: [StoreEntry]) {
        stored = entries.filter { Tables.isBackedUp($0.key) }.sorted { $0.key < $1.key }.compactMap { entry in
            entry.value.map {
                Entry(
                    bucket: entry.key.bucket,
                    key: entry.key.key,
                    value: Data($0),
                    stamp: entry.stamp,
                    origin: entry.origin
                )
            }
        }
    }

    init(of context: BackupContext) async throws {
        self.init(entries: context.cluster.store.everything)
        cluster = context.access?.identity.own.cluster
        authorityFile = try context.access?.identity.authority.file
        keys = await context.cluster.gossipKeys().map { Data($0.bytes) }
        for node in await context.cluster.nodes() where node.belongs {
            nodes[node.id] = context.cluster.store.outsideAddresses(of: node.id, announced: node.address)
        }
    }

    /// The live records, with the stamps that ``AppRecords`` needs to merge them.
    var entries: [StoreEntry] { stored.map(Self.decoded) }

    var authority: CertificateAuthority? { authorityFile.flatMap(CertificateAuthority.init(file:)) }

    /// These decrypt the proxy's certificates. A restored cluster never gossips with them.
    var gossipKeys: [GossipKey] { keys.compactMap { GossipKey(Array($0)) } }

    func rows<Key, Value>(in table: Table<Key, Value>) -> [Table<Key, Value>.Row] {
        stored.filter { $0.bucket == table.layout.bucket }.map(Self.decoded).compactMap(table.row)
    }

    /// The desired state of each app that can be decoded.
    var desiredApps: [DesiredApp] {
        let entries = entries
        return entries.compactMap { try? AppRecords(revision: $0, others: entries)?.merged() }
    }

    /// Returns nil also if the app cannot be decoded.
    func desiredApp(named name: String) -> DesiredApp? { try? records(of: name)?.merged() }

    func records(of name: String) -> AppRecords? {
        let (entries, key) = (entries, Tables.apps.storeKey(name))
        return entries.first { $0.key == key }.flatMap { AppRecords(revision: $0, others: entries) }
    }

    /// Replaces all records that make up an app's desired state.
    mutating func replace(_ desired: DesiredApp) {
        let app = desired.app.name
        let change = Tables.apps.put(desired, at: app)
        stored.removeAll {
            let entry = Self.decoded($0)
            return Tables.rollouts.key(of: entry)?.app == app || Tables.confirmed.key(of: entry) == app
                || Tables.placements.key(of: entry)?.app == app || Tables.overrides.key(of: entry)?.parent == app
        }
        for index in stored.indices where StoreKey(stored[index].bucket, stored[index].key) == change.key {
            stored[index].value = Data(change.value ?? [])
        }
    }

    private static func decoded(_ entry: Entry) -> StoreEntry {
        StoreEntry(StoreKey(entry.bucket, entry.key), Array(entry.value), stamp: entry.stamp, origin: entry.origin)
    }
}
