import FoundationEssentials
import NIOCore
import StellarAPI
import StellarCore
import StellarRuntime
import StellarState
import StellarStore
import StellarTestKit
import SwiftProtobuf
import Testing

@testable import StellarBackup

struct ClusterRebuildTests {
    private func entries(_ changes: StoreChange...) throws -> [StoreEntry] {
        let state = ClusterState(entries: changes.map { StoreEntry($0.key, $0.value, stamp: .zero, origin: "old") })
        return try JSONDecoder().decode(ClusterState.self, from: JSONEncoder().encode(state)).entries
    }

    private func credential(_ role: String, _ name: String) -> StoreChange {
        Tables.credentials.put(
            .with { ($0.role, $0.name, $0.fingerprint) = (role, name, "f-\(name)") },
            at: "\(role)/\(name)"
        )
    }

    @Test func olderBackupKeepsLaterRevocationsAndLocksOutOldNodes() throws {
        let host = Tables.dashboardHost.put("then.test", at: .only)
        let record = Tables.dnsRecords.put([], at: "db.internal")
        let alice = credential("admin", "alice")
        let revoked = Tables.revokedCertificates.put("eve", at: "f-eve")
        let changes = Tables.changes(
            rebuildingFrom: try entries(
                host,
                record,
                StoreChange("unknown", "key", [1]),
                credential("admin", "eve"),
                Tables.volumeDisks.put("disk", at: "old")
            ),
            latest: try entries(
                Tables.dashboardHost.put("now.test", at: .only),
                alice,
                revoked,
                credential("node", "old"),
                Tables.joinTokens.put(AccessToken(), at: "token"),
                Tables.removedNodes.put(true, at: "new")
            )
        )
        #expect(Set(changes) == [host, record, alice, revoked, Tables.revokedCertificates.put("old", at: "f-old")])
    }

    @Test func storageCredentialsAreNotBackedUp() throws {
        let settings = BackupSettings(location: BackupLocation(url: "/backups", password: "secret"), series: 1)
        try expectEmpty(
            entries(Tables.backupSettings.put(settings, at: .only), StoreChange(StoreBucket.store, "key", [1]))
        )
    }

    @Test func failedAppIsRetriedOnlyAfterAnotherCameBack() {
        var queue = RestoreQueue(["web", "broken", "db"])
        var attempts: [String] = []
        while let app = queue.next() {
            attempts.append(app)
            if app != "broken", attempts.contains("db") { queue.succeeded() } else { queue.failed(app, reason: "") }
        }
        #expect(attempts == ["web", "broken", "db", "web", "broken"])
        #expect(queue.failures.map(\.app) == ["broken"])
    }

    @Test func aRestoredImageCannotReadTheBlobsOfAnother() async throws {
        try await TemporaryDirectory.with { directory in
            let blobs = ["shop", "bank"].map { SavedImages.Blob(digest: .sha256(Array($0.utf8)), size: 4) }
            let file = try BlobFile(BlobLayout(blobs, keeping: Set(blobs)), in: directory)
            try await file.write(ByteBuffer(string: "shopbank"), at: 0)
            func read(_ blob: SavedImages.Blob) async throws -> String {
                var text = ""
                let descriptor = Descriptor(mediaType: "", digest: blob.digest, size: blob.size)
                try await SavedImageSource(file: file, digests: [blobs[0].digest])
                    .read(descriptor, from: 0, idle: {}) { text += String(decoding: $0, as: UTF8.self) }
                return text
            }
            try await expectEqual(read(blobs[0]), "shop")
            await #expect(throws: StellarError.self) { try await read(blobs[1]) }
        }
    }

    @Test func blobsAreLocatedAndBadSizesRefused() throws {
        func blob(_ size: Int64) -> SavedImages.Blob { .init(digest: .sha256(Array("\(size)".utf8)), size: size) }
        try expectEqual(BlobLayout([3, 5, 7].map(blob), keeping: [blob(5)]).ranges, [blob(5).digest: 3..<8])
        for size in [-1, Int64.max] {
            #expect(throws: (any Error).self) { try BlobLayout([blob(1), blob(size)], keeping: []) }
        }
    }
}
