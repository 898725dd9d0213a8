import FoundationEssentials
import Glibc
package import StellarCore
import StellarSystem
import Synchronization

/// A change to a ``LiveZone``. Each replaces the previous change with the same key.
///
/// The daemon appends changes to a log file, one line of JSON each, and the nameserver process reads the new lines before it
/// answers a query. So a change is visible at once, and a nameserver can restart without the daemon.
package enum ZoneChange: Sendable, Hashable, Codable {
    case records([Record], of: Zone.Source)
    /// The DNS names of an app's services.
    case services([String], app: String)
    /// The subnets of all nodes.
    case subnets([IPv4Subnet])
    /// This node's containers.
    case clients([IPv4Address: ZoneClient])
    /// The DNS settings of this node's containers, for those that have their own.
    case resolvers([IPv4Address: ClientResolution])
    /// The networks and aliases of an app's services.
    case networks([String: NetworkTopology.Member], app: String)
    /// The public host names that resolve to this node's proxy.
    case proxiedHosts([String: Zone.ProxiedHost])

    /// The same change without contents.
    fileprivate var key: ZoneChange {
        switch self {
        case .records(_, let source): .records([], of: source)
        case .services(_, let app): .services([], app: app)
        case .subnets: .subnets([])
        case .proxiedHosts: .proxiedHosts([:])
        case .clients: .clients([:])
        case .resolvers: .resolvers([:])
        case .networks(_, let app): .networks([:], app: app)
        }
    }

    fileprivate func line() throws -> [UInt8] { Array(try JSONEncoder().encode(self)) + [UInt8(ascii: "\n")] }

    /// Decodes lines of a log, and skips those that are malformed.
    static func decode(lines: ArraySlice<UInt8>) -> [ZoneChange] {
        let decoder = JSONDecoder()
        return lines.split(separator: UInt8(ascii: "\n")).compactMap { try? decoder.decode(Self.self, from: Data($0)) }
    }
}

/// Writes the log of a zone, and replaces it with a shorter one when it has grown too much.
struct ZoneLogWriter: ~Copyable {
    /// The log is rewritten when it has doubled in size and grown by this many bytes.
    static let slack = 256 << 10

    private var latest: [ZoneChange: ZoneChange] = [:]
    /// nil before ``open(_:)``, and after a write has failed.
    private var file: (path: String, descriptor: Int32)?
    /// How many more bytes may be appended.
    private var room = 0

    deinit {
        if let file { close(file.descriptor) }
    }

    var records: [Record] {
        latest.values.flatMap { change -> [Record] in if case .records(let records, _) = change { records } else { [] }
        }
    }

    /// Records a change. If it cannot be written, the next ``open(_:)`` rewrites the log.
    ///
    /// - Returns: False if it changes nothing.
    mutating func record(_ change: ZoneChange) -> Bool {
        let key = change.key
        guard latest[key] ?? key != change else { return false }
        latest[key] = change == key ? nil : change
        guard let file else { return true }
        if let line = try? change.line(), line.count <= room, write(file.descriptor, line, line.count) == line.count {
            room -= line.count
        } else {
            try? rewrite(file.path)
        }
        return true
    }

    mutating func open(_ path: String) throws {
        if file == nil || access(path, F_OK) != 0 { try rewrite(path) }
    }

    private mutating func rewrite(_ path: String) throws {
        if let old = file.take() { close(old.descriptor) }
        let bytes = try latest.values.flatMap { try $0.line() }
        try FileReplacement.replace(path, with: bytes)
        let descriptor = Glibc.open(path, O_WRONLY | O_APPEND | O_CLOEXEC)
        guard descriptor >= 0 else { throw SystemCallError(errno, "open \(path)") }
        file = (path, descriptor)
        room = bytes.count + Self.slack
    }
}

/// Keeps a zone up to date with the log that another process writes.
package final class ZoneLogReader: Sendable {
    private struct File {
        var descriptor: Int32
        var inode: ino_t
        /// The end of the last complete line that was read.
        var offset = 0
    }

    private let path: String
    private let zone: LiveZone
    private let file = Mutex<File?>(nil)

    package init(path: String, zone: LiveZone) {
        self.path = path
        self.zone = zone
    }

    deinit {
        if let descriptor = file.withLock({ $0?.descriptor }) { close(descriptor) }
    }

    /// Applies the new lines, which takes one system call if there are none. The zone stays as it is if the log is missing.
    package func catchUp() {
        file.withLock { file in
            var status = stat()
            guard stat(path, &status) == 0 else { return }
            let isReplaced = status.st_ino != file?.inode
            if isReplaced {
                let descriptor = open(path, O_RDONLY | O_CLOEXEC)
                guard descriptor >= 0 else { return }
                fstat(descriptor, &status)
                if let old = file { close(old.descriptor) }
                file = File(descriptor: descriptor, inode: status.st_ino)
            }
            guard let current = file, isReplaced || status.st_size > current.offset else { return }
            var bytes = [UInt8](repeating: 0, count: status.st_size - current.offset)
            let count = pread(current.descriptor, &bytes, bytes.count, current.offset)
            let end = bytes.prefix(max(count, 0)).lastIndex(of: UInt8(ascii: "\n")).map { $0 + 1 } ?? 0
            file?.offset += end
            zone.update(with: ZoneChange.decode(lines: bytes[..<end]), isComplete: isReplaced)
        }
    }
}
