import CStellarLinux
import Dispatch
import Glibc
import StellarPlatform
import SystemPackage

/// Summarizes the files of a volume and its seeds for a comparison with another node, without reading their contents.
///
/// It covers all that rsync compares: names, types, sizes, modification times, owners, modes, extended attributes and links.
struct VolumeDigest: Sendable {
    /// A SHA-256 digest, or a sum of them.
    private struct Hash: BitwiseCopyable {
        var a: UInt64
        var b: UInt64
        var c: UInt64
        var d: UInt64

        static let zero: Hash = Hash(a: 0, b: 0, c: 0, d: 0)

        var bytes: [UInt8] { withUnsafeBytes(of: self) { Array($0) } }

        static func sha256(_ bytes: [UInt8]) -> Hash {
            Digest.sha256(bytes).withUnsafeBytes { $0.loadUnaligned(as: Hash.self) }
        }

        static func &+ (one: Hash, other: Hash) -> Hash {
            Hash(a: one.a &+ other.a, b: one.b &+ other.b, c: one.c &+ other.c, d: one.d &+ other.d)
        }

        static func &+= (sum: inout Hash, other: Hash) { sum = sum &+ other }
    }

    /// A volume and an exact copy of it have the same bytes.
    let bytes: [UInt8]
    /// The disk space that the volume uses, in bytes.
    let size: UInt64

    /// Walks a volume. Blocking.
    ///
    /// - Parameter versions: if given, the walk fails at the first entry whose version is not among them.
    init(of walk: VolumeWalk, expecting versions: Set<Int>? = nil) throws {
        let builder: Builder = Builder()
        var size: UInt64 = 0
        try walk.run { parent, name, status, place in
            if let versions, !versions.contains(status.version(at: place.hash)) { throw Changed() }
            try builder.add(name, status: status, in: parent, depth: place.depth)
            size &+= status.diskUsage
        } missed: {
            throw Changed()
        }
        self.bytes = builder.total.bytes
        self.size = size
    }

    /// Walks the directory with a volume's `data` and `seeds`. Returns nil if any part of it cannot be read.
    static func of(_ home: String) async throws -> VolumeDigest? {
        let cancellation: CancellationFlag = CancellationFlag()
        let digest: VolumeDigest? = await withTaskCancellationHandler {
            await withCheckedContinuation { (continuation: CheckedContinuation<VolumeDigest?, Never>) in
                // A walk can block for minutes, so it must not take a thread from a shared pool.
                DispatchQueue(label: "digest").async {
                    guard VolumeFolders.isDirectory("\(home)/data") else { return continuation.resume(returning: nil) }
                    let walk: VolumeWalk = VolumeWalk(of: .volume(home: home), cancellation: cancellation)
                    continuation.resume(returning: try? VolumeDigest(of: walk))
                }
            }
        } onCancel: {
            cancellation.set()
        }
        try Task.checkCancellation()
        return digest
    }

    private struct Changed: Error {}

    private final class Builder {
        /// Linux's limit for the value of an extended attribute, and for the list of their names (xattr(7)).
        private static let maximumAttributeSize: Int = 64 << 10

        /// The sum of the entries' hashes, so that their order in a directory does not matter.
        private var sum: Hash = .zero
        /// The hashes of the directories that the walk is in, outermost first.
        private var ancestors: [Hash] = []
        /// The names that were seen of each inode that has several. Others may be outside the volume, in an older copy.
        private var links: [ino_t: (count: Int, sum: Hash)] = [:]
        private var buffer: [CChar] = Array(repeating: 0, count: Builder.maximumAttributeSize)

        var total: Hash {
            var total: Hash = sum
            for names in links.values where names.count > 1 { total &+= Hash.sha256(names.sum.bytes) }
            return total
        }

        /// - Parameter depth: 1 for `data` and `seeds`.
        func add(_ name: InodeHandle.Name, status: stat, in parent: InodeHandle, depth: Int) throws {
            guard links.count <= VolumeMirror.maximumFiles else { throw Errno.noMemory }
            ancestors.removeLast(ancestors.count + 1 - depth)
            let attributes: [UInt8] = try describe(name, status: status, in: parent)
            let hash: Hash = Hash.sha256((ancestors.last ?? Hash.zero).bytes + attributes)
            sum &+= hash
            if status.kind == S_IFDIR {
                ancestors.append(hash)
            } else if status.st_nlink > 1 {
                let seen: (count: Int, sum: Hash) = links[status.st_ino] ?? (count: 0, sum: .zero)
                links[status.st_ino] = (count: seen.count + 1, sum: seen.sum &+ hash)
            }
        }

        /// Encodes the name and the attributes of an entry.
        private func describe(_ name: InodeHandle.Name, status: stat, in parent: InodeHandle) throws -> [UInt8] {
            var bytes: [UInt8] = []
            func append(_ number: some BinaryInteger) {
                withUnsafeBytes(of: UInt64(truncatingIfNeeded: number).littleEndian) { bytes += $0 }
            }
            func append(text: [CChar]) {
                append(text.count)
                text.withUnsafeBytes { bytes += $0 }
            }
            append(text: name)
            append(status.st_mode)
            append(status.st_uid)
            append(status.st_gid)
            append(status.st_mtim.tv_sec)
            append(status.st_mtim.tv_nsec)
            append(status.st_rdev)
            append(status.kind == S_IFREG ? status.st_size : 0)
            if status.kind == S_IFLNK { append(text: try InodeHandle(name, in: parent).linkTarget()) }
            // Only the last part of this path is in the volume, and these calls do not follow it if it is a link.
            let path: [CChar] = Array("\(parent.path)/".utf8CString.dropLast()) + name
            for key in try attributeNames(of: path) {
                let count: Int = lgetxattr(path, key, &buffer, Self.maximumAttributeSize)
                guard count >= 0 else { throw Errno(rawValue: errno) }
                append(text: key)
                append(text: Array(buffer[..<count]))
            }
            return bytes
        }

        /// The sorted names of a file's extended attributes, each with its terminating zero.
        private func attributeNames(of path: [CChar]) throws -> [[CChar]] {
            let count: Int = llistxattr(path, &buffer, Self.maximumAttributeSize)
            guard count >= 0 || errno == EOPNOTSUPP else { throw Errno(rawValue: errno) }
            let names: [[CChar]] = buffer[..<max(count, 0)].split(separator: 0).map { Array($0) + [0] }
            return names.sorted { $0.lexicographicallyPrecedes($1) }
        }
    }
}
