import FoundationEssentials
import Glibc
import StellarAgent
package import StellarCore
import StellarNet
import StellarPlanning
import StellarRuntime
import StellarSystem
import Synchronization

/// Remembers the host paths that containers have used on this node, and the mount points of their disks.
///
/// Each path has its own file, which an operator deletes to have the path treated as new. The synchronous methods block, and
/// must run in the host's mount namespace.
package struct HostPathRecords: Sendable {
    private struct Record: StoredValue {
        var path: String
        var mountPoint: String
        var users: [HostPathUser]
    }

    /// Only the latest users are kept, because apps such as previews come and go.
    private static let maximumUsers = 256
    private static let writeLock = Mutex(())

    var directory: String
    var mountTable = "/proc/thread-self/mounts"
    var fstab = "/etc/fstab"
    /// The system empties these, so paths in them are created again.
    var temporaryDirectories = ["/tmp", "/var/tmp"]

    /// Looks up paths for the scheduler. A used path on a missing disk counts as filled, so that its service stays here.
    package func find(_ paths: [String]) async throws -> HostPathContents {
        let found = try await BindSources.find(paths)
        return try await blocking {
            try HostMounts.run {
                var contents = found
                for path in paths.prefix(HostPaths.maximumCount) where found[path] != true {
                    if let record = read(path), try !mountPoints().contains(record.mountPoint) { contents[path] = true }
                }
                return contents
            }
        }
    }

    /// See ``FilesBackend/checkHostPaths(_:for:)``.
    func check(_ path: String, for user: HostPathUser) throws {
        let isPresent = Self.exists(path)
        let mounted = try mountPoints()
        func notMounted(_ point: String, remedy: String) -> StellarError {
            StellarError(
                .failedPrecondition,
                "the disk of \(path) is not mounted at \(point); mount it, or to do without it, \(remedy)"
            )
        }
        let real = Self.resolved(path)
        let record = read(path)
        // fstab may be out of date, so it counts only if neither the record nor the path's files show where the data is.
        let isLocated = record != nil || BindSources.hasContent(path) == true
        let expected = isLocated ? [] : MountTable.points(inFstab: ProcFile.read(fstab) ?? "")
        for point in expected where path.isPath(atOrBelow: point) || real.isPath(atOrBelow: point) {
            guard mounted.contains(Self.resolved(point)) else {
                throw notMounted(point, remedy: "remove it from \(fstab)")
            }
        }
        guard let record else { return }
        let forget = "delete \(file(of: path)) on the node"
        guard mounted.contains(record.mountPoint) else { throw notMounted(record.mountPoint, remedy: forget) }
        if !isPresent, record.users.contains(user), !temporaryDirectories.contains(where: path.isPath(atOrBelow:)) {
            throw StellarError(
                .failedPrecondition,
                "this node has no \(path), which the app has used before; mount or restore it, or to start empty, \(forget)"
            )
        }
    }

    /// See ``FilesBackend/recordHostPaths(_:for:)``.
    func record(_ path: String, for user: HostPathUser) throws {
        let point = try mountPoints().filter(Self.resolved(path).isPath(atOrBelow:)).max { $0.count < $1.count } ?? "/"
        try Self.writeLock.withLock { _ in
            let old = read(path)
            var new = Record(path: path, mountPoint: point, users: old?.users ?? [])
            if !new.users.contains(user) { new.users = new.users.suffix(Self.maximumUsers - 1) + [user] }
            guard new != old else { return }
            try Disk.makeDirectory(directory, mode: 0o700)
            try FileReplacement.replace(file(of: path), with: new.encoded, isDurable: true)
        }
    }

    /// Apps choose their paths, so a weak hash would let one change the record of another.
    func file(of path: String) -> String { "\(directory)/\(ContentDigest.sha256(Array(path.utf8)).hexadecimal)" }

    private func read(_ path: String) -> Record? { ProcFile.bytes(file(of: path)).flatMap { Record($0) } }

    private func mountPoints() throws -> [String] {
        guard let text = ProcFile.read(mountTable) else { throw Disk.failure("read", mountTable) }
        return ["/"] + MountTable.points(inFstab: text)
    }

    /// Looks inside a directory first, which makes an automounter mount it.
    private static func exists(_ path: String) -> Bool { access("\(path)/.", F_OK) == 0 || access(path, F_OK) == 0 }

    /// The path without symbolic links, as far as it exists.
    private static func resolved(_ path: String) -> String {
        if let real = realpath(path, nil) {
            defer { free(real) }
            return String(cString: real)
        }
        guard let name = path.pathParts.last else { return "/" }
        let parent = resolved("/" + path.pathParts.dropLast().joined(separator: "/"))
        return parent == "/" ? "/\(name)" : "\(parent)/\(name)"
    }
}
