import Logging
import StellarStore
import StellarTestKit

extension StellarCluster.Node {
    /// The decrypted entries of the node's store, read from a copy of its database.
    func storeEntries() async throws -> [StoreEntry] {
        try await TemporaryDirectory.with { copy in
            let statements = [".timeout 10000", "VACUUM INTO '\(copy)/stellar.db'"]
            try await ChildProcess.check("sqlite3", ["\(dataDirectory)/stellar.db"] + statements)
            try await ChildProcess.check("cp", ["-p", "\(dataDirectory)/stellar.key", copy])
            return try await withStore(in: copy) { $0.everything }
        }
    }

    /// Writes directly to the node's store. The daemon must not be running.
    func writeWhileStopped(_ changes: [StoreChange]) async throws {
        try await withStore(in: dataDirectory) { _ = try await $0.write(changes) }
    }

    private func withStore<Value>(
        in directory: String,
        _ body: (ReplicatedStore) async throws -> Value
    ) async throws -> Value {
        let database = try await Database.open(path: "\(directory)/stellar.db")
        let logger = Logger(label: "test", factory: { _ in SwiftLogNoOpLogHandler() })
        do {
            let value = try await body(try await ReplicatedStore.open(database, node: name, logger: logger))
            await database.close()
            return value
        } catch {
            await database.close()
            throw error
        }
    }
}
