package import NIOCore
package import StellarState

/// The snapshots at a backup location, as one node reaches them. ``ResticRepository`` documents each method.
package protocol BackupRepository: Sendable {
    /// Gets the bytes done and the total, which is 0 if unknown.
    typealias Progress = @Sendable (UInt64, UInt64) -> Void
    typealias Sink = @Sendable (ByteBuffer) async throws -> Void
    typealias Snapshot = RepositorySnapshot
    typealias Summary = SnapshotSummary
    typealias Listing = (snapshots: [RepositorySnapshot], hasDamage: Bool)

    var location: BackupLocation { get }

    func id() async throws -> String?
    func create() async throws
    func testWriting() async throws
    func listing() async throws -> Listing
    func listingForWriter() async throws -> Listing
    func save(
        directories: [String: String],
        tags: [String],
        options: [String],
        progress: @escaping Progress
    ) async throws -> Summary
    func save(
        file name: String,
        tags: [String],
        progress: @escaping Progress,
        _ body: @escaping @Sendable (@escaping Sink) async throws -> Void
    ) async throws -> Summary
    func save(
        hostDirectory path: String,
        as name: String,
        tags: [String],
        progress: @escaping Progress
    ) async throws -> Summary
    func restore(_ snapshot: String, into directory: String, size: UInt64, progress: @escaping Progress) async throws
    func read(file name: String, of snapshot: String, _ body: (ByteBuffer) async throws -> Void) async throws
    func forget(_ snapshots: [String], prune: Bool) async throws
    func check(part: Int, of count: Int, progress: @escaping Progress) async throws
    func removeStaleLocks() async throws
    @discardableResult
    func removeOwnLocks() async throws -> Bool
}

extension BackupRepository {
    /// Lists the snapshots. A damaged one is left out, so that the others can still be restored.
    func snapshots() async throws -> [Snapshot] { try await listing().snapshots }
}

/// A snapshot in a ``BackupRepository``.
package struct RepositorySnapshot: Sendable, Hashable {
    package var id: String
    /// In seconds since 1970.
    var time: Int64
    var tags: [String]

    package init(id: String, time: Int64, tags: [String]) {
        self.id = id
        self.time = time
        self.tags = tags
    }
}

/// Describes a snapshot that has been saved.
package struct SnapshotSummary: Sendable {
    /// The id, or with old versions of restic its first 8 digits.
    package var snapshot: String
    /// The size of the content, in bytes.
    package var size: UInt64
    var filesNew, filesUnmodified: Int
    /// Why some files could not be read (exit status 3); nil if all were.
    var unreadable: String?
    /// See ``SavedVolume/fingerprint``.
    package var fingerprint: Int?
}

extension SnapshotSummary {
    /// A snapshot of one new file.
    package init(snapshot: String, size: UInt64) {
        self.init(snapshot: snapshot, size: size, filesNew: 1, filesUnmodified: 0)
    }
}
