import FoundationEssentials
import StellarCore
import StellarPlanning
import StellarRuntime
import StellarSystem
import StellarTransfer

/// Adds a `StoredSeed` to its volume's ``SeedStore``, as an upload would.
///
/// It reads the bytes of the layer, and not its unpacked files. The seed's digest and the hashes of its files verify them.
struct StoredSeedReader: Sendable {
    private struct EndOfRange: Error {}

    /// The size of the tar header that precedes the content.
    private static let headerSize: UInt64 = 512

    let seed: StoredSeed
    let folders: VolumeFolders
    let images: any VolumeContainers

    func run() async throws {
        guard let layer = try await images.blobs(ofImage: seed.image)?.last?.digest else {
            throw StellarError(.notFound, "the files of volume \(seed.volume) have not arrived")
        }
        let store: SeedStore = SeedStore(of: seed.volume, in: folders)
        let manifest: SeedManifest = try await manifest(in: layer)
        let (plan, missing): (SeedPlan, [Int]) = try await blocking(evenIfCancelled: true) {
            let plan: SeedPlan = try store.plan(
                manifest,
                overwrites: seed.onConflict == .overwrite,
                untracked: seed.untracked,
                keepsUntracked: seed.untracked == .never
            )
            try check(plan, of: manifest, over: store.base(deployed: ""))
            return (plan, try store.missingFiles(of: manifest, plan))
        }
        let size: UInt64 = missing.reduce(0) { $0 &+ manifest.entries[$1].size }
        try await folders.checkRoom(for: size, describedAs: "volume \(seed.volume)")
        for (offset, files) in runs(of: Set(missing), in: manifest) {
            let writer: SeedWriter = store.writer(of: files)
            try await read(layer, from: offset) { data in
                try await blocking(evenIfCancelled: true) { try writer.write(data) }
            }
        }
        try await blocking(evenIfCancelled: true) { try store.add(manifest, plan, untracked: seed.untracked) }
    }

    private func manifest(in layer: ContentDigest) async throws -> SeedManifest {
        let size: Int = Int(clamping: seed.manifestSize)
        guard size <= SeedStore.maximumManifestSize else {
            throw StellarError(
                .resourceExhausted,
                "the source of volume \(seed.volume) has too many files for its node"
            )
        }
        var bytes: [UInt8] = []
        try await read(layer, from: 0) { data in
            bytes += data.prefix(size - bytes.count)
            return bytes.count == size
        }
        return try await blocking(evenIfCancelled: true) { [bytes] in
            guard let manifest = SeedManifest(encoded: bytes), manifest.digest == seed.digest else { throw damage }
            return manifest
        }
    }

    /// Throws if a deploy that had reached this node would have asked a question. The text names no file, because every role
    /// can read it.
    private func check(_ plan: SeedPlan, of manifest: SeedManifest, over base: SeedBase) throws {
        let advice: String = "Deploy again while its node is online"
        // Keeping only some of a database's files would corrupt it.
        let isOpen: Bool = plan.conflicts.contains { conflict in
            seed.onConflict == .keep ? conflict.cause == .binary : conflict.isObstacle || seed.onConflict == nil
        }
        guard !isOpen else {
            throw StellarError(
                .aborted,
                "the project's files conflict with those in volume \(seed.volume). \(advice), to choose a version"
            )
        }
        let needsChoice: Bool = seed.untracked == nil && base.untracked.map { $0 == .never } ?? base.isWritten
        guard needsChoice, plan.written.contains(where: { !manifest.entries[$0].isTracked }) else { return }
        throw StellarError(
            .aborted,
            "volume \(seed.volume) has data, and would get files that Git does not track. \(advice), or add --untracked"
        )
    }

    /// Groups the wanted files that follow each other in the layer. Each group has the offset of its first byte.
    private func runs(of wanted: Set<Int>, in manifest: SeedManifest) -> [(offset: UInt64, files: [SeedManifest.Entry])]
    {
        var runs: [(offset: UInt64, files: [SeedManifest.Entry])] = []
        var offset: UInt64 = seed.manifestSize
        var endOfRun: UInt64?
        for (index, entry) in manifest.entries.enumerated() where entry.kind == .file {
            defer { offset &+= entry.size }
            guard wanted.contains(index) else { continue }
            if endOfRun != offset { runs.append((offset, [])) }
            runs[runs.count - 1].files.append(entry)
            endOfRun = offset &+ entry.size
        }
        return runs
    }

    /// Passes the content from `offset` on to `sink`, until that returns true.
    private func read(_ layer: ContentDigest, from offset: UInt64, until sink: (Data) async throws -> Bool) async throws
    {
        do {
            try await images.readBlob(layer, from: Int64(clamping: Self.headerSize &+ offset)) {
                if try await sink($0) { throw EndOfRange() }
            }
        } catch is EndOfRange { return }
        throw damage
    }

    private var damage: StellarError {
        StellarError(.dataLoss, "the stored files of volume \(seed.volume) are damaged; deploy again")
    }
}
