import FoundationEssentials
import NIOCore
import StellarAPI
import StellarRPC
import StellarRPCProtobuf
import StellarStore
import StellarTestKit
import StoreFakes
import SwiftProtobuf
import Testing

@testable import StellarDaemon
@testable import StellarPeers

/// Tests the Datastore service from the view of a client of the original Stellar.
@Suite(.timeLimit(.minutes(10)))
struct DatastoreServiceTests {
    private func with(
        _ body: (APIClient.Datastore, APIClient, ReplicatedStore) async throws -> Void
    ) async throws {
        try await TemporaryDirectory.with { path in
            let database = try await Database.open(path: path + "/test.db")
            let store = try await ReplicatedStore.alone(database, node: "a")
            let server = RPCServer(services: [DatastoreService(store: store).service])
            let port = Int(try LoopbackPort.free())
            _ = try await server.bind(.tcp(host: "127.0.0.1", port: port))
            let rpc = RPCClient(address: .tcp(host: "127.0.0.1", port: port))
            let client = APIClient(rpc, options: RPCCallOptions(timeout: .seconds(120)))
            let outcome: Result<Void, any Error>
            do {
                outcome = .success(try await body(client.datastore, client, store))
            } catch {
                outcome = .failure(error)
            }
            await rpc.close()
            await server.shutdown(grace: .zero)
            await database.close()
            try outcome.get()
        }
    }

    private func code(_ body: () async throws -> Void) async -> RPCCode? {
        do {
            try await body()
            return nil
        } catch {
            return RPCError(of: error).code
        }
    }

    @Test func setsSearchesAndDeletesKeys() async throws {
        try await with { datastore, _, _ in
            await expectEqual(code { _ = try await datastore.get("mine", "k") }, .notFound)
            await expectEqual(code { _ = try await datastore.search("mine") }, .notFound)
            await expectEqual(code { try await datastore.delete("mine", "k") }, .notFound)
            try await datastore.set("mine", "b.2", Data([2]), sync: true)
            try await datastore.set("mine", "b.10", Data([1]))
            try await datastore.set("mine", "c", Data())
            try await expectEqual(datastore.get("mine", "b.2"), Data([2]))
            // A missing key returns an empty value, not an error.
            try await expectEmpty(datastore.get("mine", "other"))
            try await expectEqual(datastore.search("mine", prefix: "b.").map(\.key), ["b.10", "b.2"])
            for everything in ["", "*"] {
                try await expectEqual(datastore.search("mine", prefix: everything).map(\.key), ["b.10", "b.2", "c"])
            }
            try await datastore.delete("mine", "b.2")
            try await datastore.delete("mine", "b.2")
            try await expectEqual(datastore.search("mine").map(\.key), ["b.10", "c"])
            try await datastore.delete("mine", "b.10")
            try await datastore.delete("mine", "c")
            // The bucket stays.
            try await expectEmpty(datastore.search("mine"))
            try await datastore.createBucket("empty")
            try await datastore.createBucket("empty")
            try await expectEmpty(datastore.search("empty"))
        }
    }

    @Test func daemonBucketsAreReadOnly() async throws {
        try await with { datastore, _, store in
            try await store.write([StoreChange(StoreBucket.network, "subnets.a", Array("172.16.0.0/22".utf8))])
            try await expectEqual(datastore.get(StoreBucket.network, "subnets.a"), Data("172.16.0.0/22".utf8))
            for bucket in [StoreBucket.apps, StoreBucket.network, StoreBucket.nodes] {
                await expectEqual(code { try await datastore.set(bucket, "k", Data([1])) }, .failedPrecondition)
                await expectEqual(code { try await datastore.delete(bucket, "k") }, .failedPrecondition)
            }
            let records = Data(#"[{"type":1,"name":"x.example","value":"10.0.0.1"}]"#.utf8)
            try await datastore.set(StoreBucket.nameserver, "x.example", records)
            await expectEqual(
                code { try await datastore.set(StoreBucket.nameserver, "x", Data([1])) },
                .invalidArgument
            )
        }
    }

    @Test func rejectsInvalidDatastoreKeys() async throws {
        try await with { datastore, _, _ in
            await expectEqual(code { try await datastore.set("b", "", Data()) }, .invalidArgument)
            await expectEqual(code { try await datastore.set("", "k", Data()) }, .invalidArgument)
            let large = Data(repeating: 1, count: StoreLimits.value + 1)
            await expectEqual(code { try await datastore.set("b", "k", large) }, .invalidArgument)
        }
    }

    @Test func restoresBackedUpEntries() async throws {
        try await with { datastore, _, store in
            try await datastore.set("mine", "kept", Data([1]))
            try await datastore.set("mine", "changed", Data([1]))
            try await store.write([
                StoreChange(StoreBucket.nodes, "info/a", [1]), StoreChange(StoreBucket.network, "subnets.a", [1]),
                StoreChange(StoreBucket.access, "credential/alice", [1]),
                StoreChange(StoreBucket.network, "subnets.gone", [1]),
            ])
            let copy = try await datastore.backup()
            try await datastore.set("mine", "changed", Data([2]))
            try await datastore.delete("mine", "kept")
            try await datastore.set("mine", "new", Data([3]))
            try await store.write([
                StoreChange(StoreBucket.nodes, "info/a", [2]), StoreChange(StoreBucket.network, "subnets.a", [2]),
                StoreChange(StoreBucket.access, "credential/alice", nil),
                StoreChange(StoreBucket.access, "revoked/1", [1]),
                StoreChange(StoreBucket.network, "subnets.gone", nil),
            ])
            try await datastore.restore(copy)
            // Revoked credentials stay revoked.
            #expect(store.entries(StoreBucket.access).filter { $0.value != nil }.map(\.key.key) == ["revoked/1"])
            await expectEqual(code { try await datastore.set(StoreBucket.access, "a", Data([1])) }, .failedPrecondition)
            try await expectEqual(datastore.search("mine").map(\.key), ["changed", "kept"])
            try await expectEqual(datastore.get("mine", "changed"), Data([1]))
            // The subnets in use stay.
            #expect(store.value(StoreBucket.nodes, "info/a")?.value == [2])
            #expect(store.value(StoreBucket.network, "subnets.a")?.value == [2])
            #expect(store.value(StoreBucket.network, "subnets.gone")?.value == nil)

            for length in [0, 5, copy.count - 1] {
                await expectEqual(code { try await datastore.restore(copy.prefix(length)) }, .invalidArgument)
            }
            var bent = copy
            bent[30] ^= 1
            await expectEqual(code { try await datastore.restore(bent) }, .invalidArgument)
            try await expectEqual(datastore.search("mine").map(\.key), ["changed", "kept"])
        }
    }

    @Test func syncSendsEverythingAndEnds() async throws {
        try await with { datastore, client, _ in
            try await datastore.set("mine", "kept", Data([1]))
            try await datastore.set("mine", "gone", Data([1]))
            try await datastore.delete("mine", "gone")
            let operations = try await client.rpc.serverStreaming(
                StellarMethods.Datastore.sync,
                DatastoreSyncRequest(),
                returning: DatastoreSyncOperation.self
            ) { responses in
                var found: [DatastoreSyncOperation] = []
                for try await operation in responses where operation.bucket == "mine" { found.append(operation) }
                return found
            }
            #expect(operations.map(\.key) == ["kept", "gone"])
            #expect(operations.map(\.action) == [.set, .delete])
        }
    }

    @Test func locksAreUnimplemented() async throws {
        try await with { _, client, _ in
            let acquire = await code {
                let _: Google_Protobuf_Empty = try await client.rpc.unary(
                    StellarMethods.Datastore.acquireLock,
                    DatastoreAcquireLockRequest(),
                    options: client.options
                )
            }
            #expect(acquire == .unimplemented)
            let peerSync = await code {
                let _: Google_Protobuf_Empty = try await client.rpc.unary(
                    StellarMethods.Datastore.peerSync,
                    DatastorePeerSyncRequest.with { $0.id = "nobody" },
                    options: client.options
                )
            }
            #expect(peerSync == .notFound)
        }
    }

    @Test func backupSizeAndEntryCountAreLimited() async throws {
        try await with { datastore, _, store in
            let entry = StoreEntry(StoreKey("b", "k"), [], stamp: .zero, origin: "")
            let entries = Array(repeating: entry, count: StoreBackup.maximumEntries + 1)
            let many = try StoreBackup.encode(entries, keys: try await store.database.keys)
            await expectEqual(code { try await datastore.restore(Data(many)) }, .invalidArgument)
            #expect(store.entries("b").isEmpty)
            try await store.write((0..<16).map { StoreChange("b", "\($0)", Array(repeating: 1, count: 1_000_000)) })
            await expectEqual(code { _ = try await datastore.backup() }, .resourceExhausted)
        }
    }
}
