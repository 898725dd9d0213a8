import CStellarLinux
import FoundationEssentials
import Glibc
import StellarCore

/// Reads a container's root file system directly from its snapshot's layers.
///
/// It does not mount anything, so a crash cannot leak a mount. Symlinks resolve inside the root, as they do in the
/// container. All methods block.
package struct LayeredRoot: Sendable {
    /// The layer directories, topmost first.
    let layers: [String]

    /// The maximum number of symlinks to follow, as in path_resolution(7).
    static let maximumLinks = 40
    /// The maximum file size, which is ample for passwd and group files.
    static let maximumFileBytes = 4 << 20

    /// Returns nil if the snapshot's layers are not plain directories, as with a block device or a FUSE mount.
    init?(mounts: [ContainerdMount]) {
        guard mounts.count == 1, let mount = mounts.first else { return nil }
        switch mount.type {
        case "bind":
            layers = [mount.source]
        case "overlay":
            var found: [String] = []
            for option in mount.options {
                if option.hasPrefix("upperdir=") { found.insert(String(option.dropFirst(9)), at: 0) }
                if option.hasPrefix("lowerdir=") { found += option.dropFirst(9).split(separator: ":").map(String.init) }
            }
            layers = found
        default:
            return nil
        }
    }

    init(layers: [String]) {
        self.layers = layers
    }

    /// `O_PATH` of open(2), which Glibc does not export to Swift.
    package static let pathOnly: Int32 = 0o10000000

    /// The contents of a file; nil if it does not exist or is not a regular file.
    func contents(_ path: String) throws -> [UInt8]? {
        guard let file = resolve(path) else { return nil }
        // A running container can put a device there, and opening a device can have side effects.
        let handle = open(file, Self.pathOnly | O_CLOEXEC | O_NOFOLLOW)
        guard handle >= 0 else { return nil }
        defer { close(handle) }
        var status = stat()
        guard fstat(handle, &status) == 0, status.st_mode & S_IFMT == S_IFREG else { return nil }
        // It can also replace a directory with a link to the host's files.
        let opened = "/proc/self/fd/\(handle)"
        guard let real = try? FileManager.default.destinationOfSymbolicLink(atPath: opened),
            layers.contains(where: { real.isPath(below: URL(filePath: $0).resolvingSymlinksInPath().path) })
        else { return nil }
        let descriptor = open(opened, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
        guard descriptor >= 0 else { return nil }
        defer { close(descriptor) }
        guard status.st_size <= Self.maximumFileBytes else {
            throw StellarError(
                .failedPrecondition,
                "the image's \(path) has \(status.st_size) bytes; the limit is \(Self.maximumFileBytes)"
            )
        }
        var bytes = [UInt8](repeating: 0, count: Int(status.st_size))
        var count = 0
        while count < bytes.count {
            let read = bytes.withUnsafeMutableBytes {
                Glibc.read(descriptor, $0.baseAddress?.advanced(by: count), $0.count - count)
            }
            guard read > 0 else { break }
            count += read
        }
        return Array(bytes.prefix(count))
    }

    /// Returns true for a directory, false for a regular file, and nil for anything else.
    func isFolder(_ path: String) -> Bool? {
        guard let file = resolve(path) else { return nil }
        var status = stat()
        guard lstat(file, &status) == 0 else { return nil }
        switch status.st_mode & S_IFMT {
        case S_IFDIR: return true
        case S_IFREG: return false
        default: return nil
        }
    }

    /// Returns the host path for a container path, with all symlinks resolved, or nil if it does not exist.
    func resolve(_ path: String) -> String? {
        switch find(path) {
        case .file(let file): file
        case .folder(let merged): merged.first
        case .absent, .link: nil
        }
    }

    /// Returns the layer directories that make up a container directory, topmost first, or nil if it does not exist.
    func folders(_ path: String) -> [String]? {
        if case .folder(let merged) = find(path) { merged } else { nil }
    }

    /// Looks up a path, following all symlinks.
    private func find(_ path: String) -> Entry {
        var rest = path.pathParts.reversed() as [String]
        var links = 0
        // The components from the root to the current directory, each with its layer directories.
        var stack: [(name: String, folders: [String])] = [("", layers)]
        while let part = rest.popLast() {
            if part == ".." {
                if stack.count > 1 { stack.removeLast() }
                continue
            }
            guard let folders = stack.last?.folders else { return .absent }
            switch entry(part, in: folders) {
            case .absent:
                return .absent
            case .file(let file):
                return rest.isEmpty ? .file(file) : .absent
            case .folder(let merged):
                stack.append((part, merged))
            case .link(let target):
                links += 1
                guard links <= Self.maximumLinks else { return .absent }
                if target.isAbsolutePath { stack.removeSubrange(1...) }
                rest += target.pathParts.reversed() as [String]
            }
        }
        return stack.last.map { .folder($0.folders) } ?? .absent
    }

    enum Entry {
        case absent
        case file(String)
        case folder([String])
        case link(String)
    }

    /// Looks up `name` in a stack of layer directories, topmost first.
    func entry(_ name: String, in folders: [String]) -> Entry {
        // A slash could lead through a symlink, and a NUL would truncate the path.
        guard !name.hasSlash, !name.utf8.contains(0) else { return .absent }
        var merged: [String] = []
        for folder in folders {
            let path = "\(folder)/\(name)"
            var status = stat()
            guard lstat(path, &status) == 0 else { continue }
            let kind = status.st_mode & S_IFMT
            if kind == S_IFDIR {
                merged.append(path)
                if Self.isOpaque(path) { break }
                continue
            }
            // A directory hides lower non-directories, and a whiteout (device 0:0) hides everything below it.
            if !merged.isEmpty { break }
            if kind == S_IFCHR, status.st_rdev == 0 { return .absent }
            guard kind == S_IFLNK else { return .file(path) }
            return (try? FileManager.default.destinationOfSymbolicLink(atPath: path)).map(Entry.link) ?? .absent
        }
        return merged.isEmpty ? .absent : .folder(merged)
    }

    /// Whether overlayfs's `opaque` attribute is "y", which hides lower directories of the same name. Rootless mounts
    /// use the `user.` prefix.
    private static func isOpaque(_ path: String) -> Bool {
        var value: UInt8 = 0
        let names = ["trusted.overlay.opaque", "user.overlay.opaque"] as [String]
        return names.contains { lgetxattr(path, $0, &value, 1) == 1 && value == UInt8(ascii: "y") }
    }
}
