import Glibc
import StellarCore
import StellarSystem
import SystemPackage

/// A directory or a single file of the host that containers mount. All methods block.
///
/// It is opened in the host's mount namespace, and then used only through descriptors, so a container cannot redirect it.
package struct HostTree: Sendable {
    /// The kernel's limit (path_resolution(7)).
    private static let maximumLinks: Int = 40

    /// The path without symbolic links.
    package let path: String
    /// The deepest directory above the path that exists.
    let parent: InodeHandle
    /// The names that lead from ``parent`` to the path.
    let names: [String]
    /// nil if the path does not exist.
    let handle: InodeHandle?

    /// Opens a path, which need not exist. It follows only the links that root has made outside the containers' reach.
    ///
    /// - Parameter writable: the paths below which containers can create links.
    package init(_ path: String, distrusting writable: [String]) throws {
        self = try HostMounts.run { try Self(walking: path, distrusting: writable + writable.map(Self.realPath)) }
    }

    private init(walking given: String, distrusting writable: [String]) throws {
        let root: InodeHandle = try InodeHandle("/")
        var trail: [(name: String, handle: InodeHandle)] = []
        var rest: [String] = given.pathParts
        var links: Int = 0
        while let name = rest.first {
            if name == ".." {
                rest.removeFirst()
                _ = trail.popLast()
                continue
            }
            guard let next = try (trail.last?.handle ?? root).child(name) else { break }
            rest.removeFirst()
            guard next.status.kind == S_IFLNK else {
                trail.append((name, next))
                continue
            }
            let place: String = "/" + (trail.map(\.name) + [name]).joined(separator: "/")
            links += 1
            guard next.status.st_uid == geteuid(), links <= Self.maximumLinks,
                !writable.contains(where: { place.isPath(below: $0) })
            else {
                throw StellarError(
                    .failedPrecondition,
                    "\(quoted(place)) is a symbolic link that a container or user can change; mount the real path"
                )
            }
            let target: String = String(
                decoding: try next.linkTarget().map { UInt8(truncatingIfNeeded: $0) },
                as: UTF8.self
            )
            if target.isAbsolutePath { trail = [] }
            rest = target.pathParts + rest
        }
        guard !rest.contains("..") else { throw Disk.failure("open", given, ENOENT) }
        path = "/" + (trail.map(\.name) + rest).joined(separator: "/")
        let last: (name: String, handle: InodeHandle)? = rest.isEmpty ? trail.popLast() : nil
        handle = last?.handle
        names = last.map { [$0.name] } ?? rest
        parent = trail.last?.handle ?? root
    }

    package var exists: Bool { handle != nil }
    private var isFile: Bool { handle?.status.kind == S_IFREG }
    /// The name of a single file; nil for anything else.
    package var fileName: String? { isFile ? names.last : nil }
    /// Whether it is a device, a socket or a pipe.
    package var isSpecial: Bool { exists && !isFile && handle?.status.kind != S_IFDIR }
    /// The directory itself, or the one that has the file.
    var directory: InodeHandle { isFile ? parent : handle ?? parent }

    /// Whether a path inside it is a directory. It follows no links.
    package func isDirectory(_ inside: String) -> Bool { handle?.descendant(inside)?.status.kind == S_IFDIR }

    /// A path without its symbolic links, or unchanged if it does not exist.
    package static func realPath(_ path: String) -> String {
        guard let real = realpath(path, nil) else { return path }
        defer { free(real) }
        return String(cString: real)
    }
}
