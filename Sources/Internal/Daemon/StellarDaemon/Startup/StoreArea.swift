import Logging
import StellarAgent
import StellarCore
import StellarHost
import StellarPeers
import StellarState
import StellarStore
import StellarSystem

/// The node's disk: the database, the replicated store, and the state that is loaded from them.
struct StoreArea: Sendable {
    var database: Database
    var store: ReplicatedStore
    var addresses: IPAllocator
    var directory: ServiceDirectory
    var leases: LeaseTable
    var history: DiskHistory

    /// Explains why this version cannot read the database; nil if it can. Changes nothing.
    static func formatProblem(_ configuration: DaemonConfiguration) -> Finding? {
        do {
            try Schema.checkFormat(ofFile: "\(configuration.dataDirectory)/stellar.db")
            return nil
        } catch {
            let advice =
                error.code == .newerSchema
                ? "Reinstall the newer version"
                : "Use the earlier version to save your apps and volumes, then start this version with an empty data "
                    + "directory, which removes the old containers. "
                    + "See \"Move from a development version\" in Docs/Guides/Upgrading.md"
            return .problem(error.message, advice)
        }
    }

    static func open(_ context: DaemonContext) async throws -> StoreArea {
        let configuration = context.configuration
        let path = "\(configuration.dataDirectory)/stellar.db"
        try Disk.requireSecret(StorageKeys.path(forDatabase: path))
        let database: Database
        do { database = try await Database.open(path: path) } catch let error as StorageError
            where error.code == .corrupt
        {
            throw DiskHistory.lostStore(error.message, in: configuration.dataDirectory)
        }
        context.resources.add { await database.close() }
        await database.use(context.reserve)
        try await claim(database, configuration)
        var replication = StoreConfiguration()
        replication.lazyPrefixes = Tables.lazyPrefixes
        let store = try await ReplicatedStore.open(
            database,
            node: configuration.nodeID,
            configuration: replication,
            logger: context.logger("store")
        )
        let history = DiskHistory(
            identity: context.identity,
            store: store,
            dataDirectory: configuration.dataDirectory,
            identityDirectory: configuration.identityPath
        )
        try history.checkStoreIsWhole()
        try await history.checkIsOriginal(
            stateDirectory: configuration.stateDirectory,
            logger: context.logger("access")
        )
        context.problems.register(.containers) { [store.problem].compactMap { $0 } }
        context.problems.register(.node) { problems(of: store) }
        let addresses = IPAllocator(store: store, database: database)
        try await addresses.load()
        let directory = ServiceDirectory(store: store)
        for name in directory.load() {
            context.logger("store").error(
                "cannot decode stored nameserver records; leaving them unchanged",
                metadata: ["name": "\(name)"]
            )
        }
        return StoreArea(
            database: database,
            store: store,
            addresses: addresses,
            directory: directory,
            leases: LeaseTable(in: configuration.stateDirectory),
            history: history
        )
    }

    /// Returns the problems of a writable store, such as quarantined writes and clock skew.
    static func problems(of store: ReplicatedStore) -> [String] {
        let quarantined = store.snapshot().quarantined.count
        return [
            quarantined == 0
                ? nil : "\(quarantined) quarantined writes; accept or drop them: \(Remedy("cluster", "quarantine"))",
            ClockCheck.problem(store.clockOffsets),
            ClockCheck.problem(lead: store.stampLead, absent: store.absentMembers), store.exchangeProblem,
            store.forkProblem(of: store.node),
        ].compactMap { $0 }
    }

    /// Records the node's name in the data directory, and refuses a directory that belongs to another node. Under the
    /// wrong name, the daemon would stop all of that node's containers.
    private static func claim(_ database: Database, _ configuration: DaemonConfiguration) async throws {
        let (key, own) = ("node", configuration.nodeID)
        let found = try await database.read { try Buckets($0).value(key, in: StoreBucket.store) }
        guard let name = found.map({ String(decoding: $0, as: UTF8.self) }), name != own else {
            if found == nil {
                try await database.write { try Buckets($0).set(key, in: StoreBucket.store, to: Array(own.utf8)) }
            }
            return
        }
        throw StartError(
            "DataDir: \(configuration.dataDirectory) belongs to node \(name), but this node is named \(own); "
                + "start it with --node-name \(name), or set another directory with --data-dir",
            status: .badConfiguration
        )
    }
}

extension LeaseTable {
    /// - Parameter directory: the state directory.
    fileprivate convenience init(in directory: String) {
        let file = LeaseFile(in: directory)
        self.init(file.read().flatMap { LeaseGrants(text: $0) }) { file.write($0.text) }
    }
}
