import StellarAPI
import StellarCore
import StellarPlanning
import SwiftProtobuf

/// The lists of what a backup has and lacks, as tags of its manifest. Tags appear on restic's command line, so they never quote
/// an error, which could contain an app's output.
extension BackupCatalog.Backup {
    /// The bytes in each list of notes. Apps choose their paths, and every listing of the snapshots repeats them.
    private static let maximumNotesSize = 8 << 10
    private static let maximumNoteLength = 600

    var contentTags: [String] {
        var tags: [String] = volumes.map { "volume=\($1):\($0)" }
        tags += dumps.map { "dump=\($1):\($0)" }
        tags += hostPaths.map { "host-path=\($1):\($0)" }
        tags += leftOut.map { "left-out=\($0)" }
        tags.sort()
        for (name, notes) in [("missing", missing), ("omitted", omitted)] {
            var size = 0
            for (index, note) in notes.enumerated() {
                let text = note.utf8.prefix(Self.maximumNoteLength)
                size += text.count
                guard size <= Self.maximumNotesSize else {
                    tags.append("\(name)=\(notes.count - index) more")
                    break
                }
                tags.append("\(name)=\(String(decoding: text, as: UTF8.self))")
            }
        }
        tags.append("edition=\(edition)")
        if let scope { tags.append("scope=\(scope)") }
        if let beforeRestore { tags.append("before-restore=\(beforeRestore)") }
        return tags.map(Self.escaped)
    }

    /// restic splits tags at commas, even before a combining mark. A path could otherwise add tags of its own.
    private static func escaped(_ tag: String) -> String {
        tag.unicodeScalars.map { $0 == "%" ? "%25" : $0 == "," ? "%2C" : String($0) }.joined()
    }

    mutating func readContents(from snapshot: RepositorySnapshot) {
        func texts(_ name: String) -> [String] {
            snapshot.values(of: name).map { $0.replacing("%2C", with: ",").replacing("%25", with: "%") }
        }
        func sizes<Key: Hashable>(_ name: String, key: (String) -> Key?) -> [Key: UInt64] {
            var sizes: [Key: UInt64] = [:]
            for text in texts(name) {
                let size = text.prefix { $0 != ":" }
                if let key = key(String(text[size.endIndex...].dropFirst())) { sizes[key] = UInt64(size) }
            }
            return sizes
        }
        volumes = sizes("volume") { VolumeID($0) }
        dumps = sizes("dump") { ContainerID($0) }
        hostPaths = sizes("host-path") { NodePath($0) }
        leftOut = Set(texts("left-out").compactMap { NodePath($0) })
        missing = texts("missing")
        omitted = texts("omitted")
        edition = texts("edition").first.flatMap { UInt16($0) }.map(Int.init) ?? 0
        scope = texts("scope").first
        beforeRestore = texts("before-restore").first
    }

    /// Lists the parts of a manifest.
    mutating func setContents(to manifest: BackupManifest) {
        var all = manifest.images.map { (snapshot: $0.snapshot, size: $0.size) }
        for saved in manifest.volumes {
            all.append((saved.snapshot, saved.size))
            volumes[saved.status.volume] = saved.size
        }
        for saved in manifest.dumps + manifest.spareDumps {
            all.append((saved.snapshot, saved.size))
            dumps[saved.replica] = saved.size
        }
        for saved in manifest.hostPaths {
            all.append((saved.snapshot, saved.size))
            hostPaths[saved.source] = saved.size
        }
        parts = Set(all.map { BackupCatalog.shortID(of: $0.snapshot) })
        size = all.reduce(0) { $0 &+ $1.size }
    }

    /// Whether it was meant to have only the volumes that a deploy of the user's own image might migrate.
    var isOfSomeVolumes: Bool { scope != nil && apps.isEmpty && missing.isEmpty }

    /// The volumes, dumps and host paths.
    var contents: [BackupPart] {
        func parts<Key>(_ sizes: [Key: UInt64], kind: String) -> [BackupPart] {
            sizes.map { key, size in BackupPart.with { ($0.kind, $0.name, $0.size) = (kind, "\(key)", size) } }.sorted {
                $0.name < $1.name
            }
        }
        return parts(volumes, kind: "volume") + parts(dumps, kind: "dump") + parts(hostPaths, kind: "host_path")
    }

    var info: BackupInfo {
        var info = BackupInfo()
        info.id = id
        info.time.seconds = time
        info.complete = isComplete
        info.apps = apps.sorted()
        info.size = size
        info.parts = contents
        info.missing = missing
        info.omitted = omitted
        info.scope = scope ?? ""
        info.beforeRestore = beforeRestore ?? ""
        return info
    }
}
