import FoundationEssentials
import StellarAPI
import StellarHost
import StellarNet
import StellarPlatform
import StellarRPC
import StellarRPCProtobuf
import StellarState
import StellarStore
import SwiftProtobuf

/// Implements the gRPC service `stellar.services.datastore.v1.Datastore`.
///
/// It exposes the replicated store to clients of the original Stellar, which could store their own data there and read
/// every bucket.
///
/// The daemon's own buckets are read-only here. They are written only by the services that validate their contents.
struct DatastoreService: Sendable {
    /// How long a write with `sync` waits for the other nodes. The original Stellar waited for all of them.
    static let syncLimit = Duration.seconds(5)
    /// The maximum payload of a response in bytes: the message size limit, minus room for framing.
    static let maximumResponseBytes = 15 << 20

    var store: ReplicatedStore
    /// Whether DNS records may use names outside the private domains.
    var allowsForeignRecords = false

    var service: RPCService {
        RPCService(name: StellarMethods.Datastore.serviceName, methods: keyMethods + copyMethods + lockMethods)
    }

    private var keyMethods: [RPCMethodHandler] {
        [
            .unary(StellarMethods.Datastore.info) { (_: DatastoreInfoRequest, _) in
                var response = DatastoreInfoResponse()
                response.id = StellarMethods.Datastore.packageName
                return response
            },
            .unary(StellarMethods.Datastore.createBucket) { (request: DatastoreCreateBucketRequest, _) in
                guard store.value(Self.directory, request.bucket) == nil else { return }
                try await store.write([StoreChange(Self.directory, request.bucket, [])])
            },
            .unary(StellarMethods.Datastore.set) { (request: DatastoreSetRequest, _) in
                try checkWritable(request.bucket, request.key, Array(request.value))
                var changes = [StoreChange(request.bucket, request.key, Array(request.value))]
                if !isKnown(request.bucket) { changes.append(StoreChange(Self.directory, request.bucket, [])) }
                try await write(changes, isSynced: request.sync)
            },
            .unary(StellarMethods.Datastore.get) { (request: DatastoreGetRequest, _) in
                guard isKnown(request.bucket) else {
                    throw RPCError(.notFound, "bucket \(request.bucket) not found")
                }
                var response = DatastoreGetResponse()
                response.bucket = request.bucket
                response.data.key = request.key
                response.data.value = Data(store.value(request.bucket, request.key)?.value ?? [])
                return response
            },
            .unary(StellarMethods.Datastore.search) { (request: DatastoreSearchRequest, _) in
                try checkKnown(request.bucket)
                var response = DatastoreSearchResponse()
                response.bucket = request.bucket
                let prefix = request.prefix == "*" ? "" : request.prefix
                response.data = store.entries(request.bucket, prefix: prefix).map { entry in
                    var item = DatastoreKeyValue()
                    item.key = entry.key.key
                    item.value = Data(entry.value ?? [])
                    return item
                }
                let bytes = response.data.reduce(0) { $0 + $1.key.utf8.count + $1.value.count }
                guard bytes <= Self.maximumResponseBytes else {
                    throw RPCError(
                        .resourceExhausted,
                        "the result is too large (\(bytes) bytes); search with a longer prefix"
                    )
                }
                return response
            },
            .unary(StellarMethods.Datastore.delete) { (request: DatastoreDeleteRequest, _) in
                try checkKnown(request.bucket)
                try checkWritable(request.bucket, request.key, nil)
                guard store.value(request.bucket, request.key) != nil else { return }
                try await write([StoreChange(request.bucket, request.key, nil)], isSynced: request.sync)
            },
        ]
    }

    private var copyMethods: [RPCMethodHandler] {
        [
            .unary(StellarMethods.Datastore.backup) { (_: DatastoreBackupRequest, _) in
                let entries = Tables.foldingAmendments(in: store.everything.filter { !$0.isTombstone })
                guard entries.count <= StoreBackup.maximumEntries else {
                    throw RPCError(.resourceExhausted, "\(StoreBackupError.tooManyEntries)")
                }
                let keys = try await store.database.keys
                var response = DatastoreBackupResponse()
                response.data = Data(try StoreBackup.encode(entries, keys: keys))
                guard response.data.count <= Self.maximumResponseBytes else {
                    throw RPCError(
                        .resourceExhausted,
                        "the backup is too large (\(response.data.count) bytes; the limit is "
                            + "\(Self.maximumResponseBytes)); use sctl backups instead"
                    )
                }
                if let key = keys.all.first { await share(backupKey: key) }
                return response
            },
            .unary(StellarMethods.Datastore.restore) { (request: DatastoreRestoreRequest, _) in
                let keys = try await store.database.keys.all + store.entries(in: Tables.backupKeys).compactMap(\.value)
                let copy = try StoreBackup.decode(Array(request.data), keys: keys)
                try checkRestored(copy)
                try await store.write(Tables.changes(restoring: copy, over: store.everything))
            }.accepting(requestsUpTo: Self.maximumResponseBytes + (64 << 10)),
            .serverStreaming(StellarMethods.Datastore.sync.name) {
                (_: DatastoreSyncRequest, writer: RPCResponseWriter<DatastoreSyncOperation>, _) in
                let all = store.everything
                for entry in all where !entry.isTombstone { try await writer.send(DatastoreSyncOperation(entry)) }
                for entry in all where entry.isTombstone { try await writer.send(DatastoreSyncOperation(entry)) }
            },
            .unary(StellarMethods.Datastore.peerSync) { (request: DatastorePeerSyncRequest, _) in
                try await store.compare(with: request.id)
            },
        ]
    }

    /// Replicates a backup's key. If that fails, for example on a full disk, the key file can still decrypt the backup.
    private func share(backupKey key: [UInt8]) async {
        let fingerprint = Digest.sha256(key).prefix(8).hexadecimal
        guard !store.contains(fingerprint, in: Tables.backupKeys) else { return }
        try? await write([Tables.backupKeys.put(key, at: fingerprint)], isSynced: true)
    }

    /// Applies the usual validation to DNS records and routes, so that a restore cannot bypass it.
    private func checkRestored(_ copy: [StoreChange]) throws {
        for record in copy where record.key.bucket == Self.dnsBucket {
            try NameserverService.check(record.key.key, allowsForeign: allowsForeignRecords)
        }
        let routes = copy.compactMap {
            Tables.routes.row(StoreEntry($0.key, $0.value, stamp: .zero, origin: ""))?.value
        }
        let hosts = store.machines.compactMap { store.network(of: $0)?.address }
        for route in routes {
            guard let reason = NodeNetwork.refusal(of: route, hosts: hosts) else { continue }
            throw RPCError(.invalidArgument, "the backup contains an invalid route to \(route.destination): \(reason)")
        }
    }

    /// Locks are not supported. A lock would have to hold on unreachable nodes too, which is impossible without a
    /// quorum, and an unreliable lock is worse than none.
    private var lockMethods: [RPCMethodHandler] {
        let why =
            "locks are not supported, because they cannot be enforced during a network partition; "
            + "if two clients write the same key, the last write wins"
        return [
            .unary(StellarMethods.Datastore.acquireLock) { (_: DatastoreAcquireLockRequest, _) in
                throw RPCError(.unimplemented, why)
            },
            .unary(StellarMethods.Datastore.releaseLock) { (_: DatastoreReleaseLockRequest, _) in
                throw RPCError(.unimplemented, why)
            },
        ]
    }

    // MARK: Buckets

    /// The bucket whose keys are the names of all created buckets, so that an empty bucket still exists.
    private static let directory = "stellar.v1.buckets"
    private static let dnsBucket = Tables.dnsRecords.layout.bucket

    private static func reservedContents(of bucket: String) -> String? {
        bucket == directory ? "the list of buckets" : Tables.reservedContents(of: bucket)
    }

    private func isKnown(_ bucket: String) -> Bool {
        Self.reservedContents(of: bucket) != nil || bucket == Self.dnsBucket
            || store.value(Self.directory, bucket) != nil
            || !store.entries(bucket).isEmpty
    }

    private func checkKnown(_ bucket: String) throws {
        guard isKnown(bucket) else { throw RPCError(.notFound, "bucket \(bucket): not found") }
    }

    private func checkWritable(_ bucket: String, _ key: String, _ value: [UInt8]?) throws {
        if let content = Self.reservedContents(of: bucket) {
            throw RPCError(
                .failedPrecondition,
                "bucket \(bucket) is read-only: it holds \(content), which Stellar manages"
            )
        }
        if bucket == Self.dnsBucket, let value, StoredRecords.decode(value) == nil {
            throw RPCError(
                .invalidArgument,
                "invalid value for \(key): expected DNS records in JSON; use the Nameserver service instead"
            )
        }
        if bucket == Self.dnsBucket, value != nil {
            try NameserverService.check(key, allowsForeign: allowsForeignRecords)
        }
    }

    private func write(_ changes: [StoreChange], isSynced: Bool) async throws {
        let written = try await store.write(changes)
        // As in the original Stellar, unreachable nodes do not fail the write.
        if isSynced, let last = written.last { _ = await store.waitConverged(last.stamp, within: Self.syncLimit) }
    }
}

extension DatastoreSyncOperation {
    init(_ entry: StoreEntry) {
        self.init()
        action = entry.isTombstone ? .delete : .set
        (bucket, key, value) = (entry.key.bucket, entry.key.key, Data(entry.value ?? []))
    }
}
