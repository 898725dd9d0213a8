import Glibc
import StellarCore
import StellarSystem

/// Writes a ``VisitorList`` to the directory in which Caddy tests it.
struct VisitorFiles {
    /// The directory's name in the proxy's state directory.
    static let name: String = "visitors"

    private let root: String
    /// The entries on disk, with nil for those of an earlier daemon. It is nil itself until the directory has been read.
    private var written: [String: VisitorList.Entry?]?

    init(process: CaddyProcess) { root = "\(process.stateDirectory)/\(Self.name)" }

    /// Makes the directory match `entries`. After a failure, the next call starts from what is on disk.
    mutating func write(_ entries: [String: VisitorList.Entry]) throws {
        let old: [String: VisitorList.Entry?] = try written.take() ?? existingEntries()
        if old.isEmpty, !entries.isEmpty { try Self.create(.directory, at: root) }
        // Directories come before their files, and links come last, so that a link never leads to half of a list.
        let changed: [(key: String, value: VisitorList.Entry)] = entries.filter { old[$0.key] != .some($0.value) }
            .sorted { (Self.rank(of: $0.value), $0.key) < (Self.rank(of: $1.value), $1.key) }
        for (path, entry) in changed { try Self.create(entry, at: "\(root)/\(path)") }
        for path in old.keys.filter({ entries[$0] == nil }).sorted(by: >) {
            guard remove("\(root)/\(path)") == 0 || errno == ENOENT else {
                throw Disk.failure("remove", "\(root)/\(path)")
            }
        }
        written = entries.mapValues { Optional($0) }
    }

    private static func rank(of entry: VisitorList.Entry) -> Int { if case .link = entry { 1 } else { 0 } }

    private func existingEntries() throws -> [String: VisitorList.Entry?] {
        guard access(root, F_OK) == 0 else { return [:] }
        var entries: [String: VisitorList.Entry?] = [:]
        for directory in try Disk.names(in: root) {
            entries.updateValue(nil, forKey: directory)
            for name in try Disk.names(in: "\(root)/\(directory)") {
                entries.updateValue(nil, forKey: "\(directory)/\(name)")
            }
        }
        return entries
    }

    private static func create(_ entry: VisitorList.Entry, at path: String) throws {
        switch entry {
        case .directory:
            try Disk.makeDirectory(path)
            // Whatever the umask is: Caddy would take a container whose file it cannot see for an ordinary visitor.
            guard chmod(path, 0o755) == 0 else { throw Disk.failure("change the mode of", path) }
        case .file:
            let descriptor: Int32 = open(path, O_CREAT | O_WRONLY | O_CLOEXEC, 0o644)
            guard descriptor >= 0 else { throw Disk.failure("create", path) }
            close(descriptor)
        case .link(let target):
            // No host name contains this character.
            let temporary: String = "\(Disk.parent(of: path))/~"
            unlink(temporary)
            guard symlink("../\(target)", temporary) == 0, rename(temporary, path) == 0 else {
                throw Disk.failure("create", path)
            }
        }
    }
}
