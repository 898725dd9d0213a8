import StellarCore
import StellarPlanning
import StellarState
import StellarStore
import StellarSystem
import Synchronization

/// The uploaded files of one app in the store.
///
/// A deploy never relies on a copy that no revision uses, because a ``FileCollector`` may be deleting it on another node. It
/// writes a new copy under a new key instead.
struct AppFiles {
    /// How long a deploy waits for the other nodes to receive new content. Nodes that take longer wait for it themselves.
    private static let replicationTimeout = Duration.seconds(10)

    let app: String
    let store: any StoreBackend

    /// The content of each file of `spec` by digest, taken from `uploads` or else from the store.
    ///
    /// - Throws: ``AppError`` if content is missing or exceeds the limit.
    @discardableResult
    func contents(of spec: App, uploads: [String: [UInt8]]) throws -> [String: [UInt8]] {
        var contents: [String: [UInt8]] = [:]
        for service in spec.services {
            for file in service.files {
                let name = "\(app).\(service.name): file \(file.destination)"
                if case .source = file.content {
                    throw AppError(
                        .invalidArgument,
                        "\(name) has a \"source\", which the daemon cannot read; deploy with sctl, or use \"content\""
                    )
                }
                guard let digest = file.digest, contents[digest] == nil else { continue }
                guard let bytes = uploads[digest] ?? store.fileTree(digest: digest, app: app)?.encoded else {
                    throw AppError(
                        .failedPrecondition,
                        "\(name): no stored content matches this digest; deploy an app file that sets its \"source\""
                    )
                }
                contents[digest] = bytes
            }
        }
        guard contents.values.reduce(0, { $0 + $1.count }) <= FileTree.maximumSizePerApp else {
            throw AppError(
                .invalidArgument,
                "the files of \(app) exceed the limit of \(FileTree.maximumSizePerApp) bytes"
            )
        }
        return contents
    }

    /// Stores the content that `spec` needs, and gives the reachable nodes time to receive it.
    func save(for spec: App, uploads: [String: [UInt8]], clock: HostClock) async throws {
        let contents = try contents(of: spec, uploads: uploads)
        guard !contents.isEmpty else { return }
        let used = usedDigests ?? []
        let new = contents.filter { !used.contains($0.key) || store.fileTree(digest: $0.key, app: app) == nil }
        guard !new.isEmpty else { return }
        let changes = new.sorted { $0.key < $1.key }.enumerated().map { index, content in
            let key = NestedKey(app, "\(clock.unixMilliseconds)-\(index)/\(store.node)")
            return Tables.files.put(StoredFile(digest: content.key, bytes: content.value[...]), at: key)
        }
        try await store.writeAndReplicate(changes, within: Self.replicationTimeout)
    }

    /// The copies that no record of the app uses, and all but the newest copy of the same content.
    var unusedEntries: [StoreEntry] {
        guard var used = usedDigests else { return [] }
        let rows = store.rows(in: Tables.files, under: app)
        return rows.sorted { AppVersion.Write($0.entry) > AppVersion.Write($1.entry) }
            .filter { used.remove($0.value.digest) == nil }.map(\.entry)
    }

    /// The digests in the app's live releases and pending commands; nil if a record cannot be decoded.
    private var usedDigests: Set<String>? {
        guard var specs = store.liveReleases(of: app)?.flatMap(\.specs) else { return nil }
        for key in store.keys(in: PendingCommand.table) where key.child == app {
            guard let command = store.get(key, from: PendingCommand.table) else { return nil }
            if let spec = command.spec(given: nil) { specs.append(spec) }
        }
        return Set(specs.flatMap(\.fileDigests))
    }
}

/// Finds the uploaded files that can be deleted.
///
/// A revision that uses a file may still be on its way, or on the other side of a network partition. So a file has to stay
/// unused for ``gracePeriod``, while no node is absent.
final class FileCollector: Sendable {
    static let gracePeriod = Duration.seconds(3600)
    /// How often to call ``expired(in:now:)`` while ``isWaiting``, so that a partition does not go unnoticed.
    static let checkInterval = Duration.seconds(300)

    private let unusedSince = Mutex<[StoreKey: ContinuousClock.Instant]>([:])

    var isWaiting: Bool { unusedSince.withLock { !$0.isEmpty } }

    /// Notes which files are unused now, and returns the keys of those whose grace period is over.
    func expired(in store: any StoreBackend, now: ContinuousClock.Instant) -> [StoreKey] {
        let isComplete = store.hasSynced && store.absentMembers.isEmpty
        let apps = isComplete ? Set(store.keys(in: Tables.files).map(\.parent)) : []
        let unused = apps.flatMap { AppFiles(app: $0, store: store).unusedEntries }.map(\.key)
        return unusedSince.withLock { since in
            since = Dictionary(uniqueKeysWithValues: unused.map { ($0, since[$0] ?? now) })
            return since.filter { now - $0.value >= Self.gracePeriod }.keys.sorted()
        }
    }
}
