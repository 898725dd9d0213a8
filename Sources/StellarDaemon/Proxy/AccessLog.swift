import Glibc
import StellarAPI
import StellarCore
import StellarSystem
import SwiftProtobuf

/// Reads Caddy's access log, which has one line of JSON for each request.
struct AccessLog {
    static let file = "access.log"
    /// Caddy rotates the file at 10 MB.
    private static let maximumBytes = 11 << 20
    /// Longer lines are skipped.
    private static let maximumLineBytes = 64 << 10
    /// Longer paths are truncated.
    private static let maximumPathLength = 1024

    private let directory: String
    private var inode: ino_t = 0
    private var offset: off_t = 0

    init(directory: String) { self.directory = directory }

    /// Returns the complete lines that were added since the previous call. The first call returns all lines of the current file.
    mutating func readNewLines() -> [ArraySlice<UInt8>] {
        let opened = DirectoryOwner.access(directory) { open("\($0)/\(Self.file)", O_RDONLY | O_NONBLOCK | O_CLOEXEC) }
        guard let descriptor = opened, descriptor >= 0 else { return [] }
        defer { close(descriptor) }
        var status = stat()
        guard fstat(descriptor, &status) == 0 else { return [] }
        if status.st_ino != inode || status.st_size < offset { offset = 0 }
        inode = status.st_ino
        offset = max(offset, status.st_size - off_t(Self.maximumBytes))
        var bytes = [UInt8](repeating: 0, count: Int(status.st_size - offset))
        let count = pread(descriptor, &bytes, bytes.count, offset)
        guard count > 0, let end = bytes[..<count].lastIndex(of: UInt8(ascii: "\n")) else { return [] }
        offset += off_t(end + 1)
        return bytes[..<end].split(separator: UInt8(ascii: "\n"))
    }

    /// Parses a line. Returns nil if it is not an access log entry.
    static func entry(from line: ArraySlice<UInt8>) -> ProxyLogEntry? {
        guard let root = try? JSONReader.read(Array(line), maximumSize: maximumLineBytes),
            let request = root["request"],
            let time = duration(root["ts"])
        else { return nil }
        var entry = ProxyLogEntry()
        entry.time.seconds = time.components.seconds
        entry.time.nanos = Int32(time.components.attoseconds / 1_000_000_000)
        entry.client = (request["client_ip"] ?? request["remote_ip"])?.scalar ?? ""
        entry.method = request["method"]?.scalar ?? ""
        let host = (request["host"]?.scalar ?? "").lowercased()
        entry.host = host.hasPrefix("[") ? host : host.prefix { $0 != ":" }.split(separator: ".").joined(separator: ".")
        // Query strings often contain tokens, and the `view` role can read this log.
        entry.path = String((request["uri"]?.scalar ?? "").prefix { $0 != "?" }.prefix(maximumPathLength))
        entry.status = root["status"]?.scalar.flatMap { UInt32($0) } ?? 0
        entry.bytes = root["size"]?.scalar.flatMap { UInt64($0) } ?? 0
        entry.duration = Google_Protobuf_Duration(clamping: duration(root["duration"]) ?? .zero)
        if case .array(let values)? = root["resp_headers"]?["Proxy-Status"]?.value, let status = values.first?.scalar,
            status.hasPrefix(CaddyPages.statusPrefix)
        {
            entry.error = String(status.dropFirst(CaddyPages.statusPrefix.count).prefix(64))
        }
        return entry
    }

    /// Reads a number of seconds.
    private static func duration(_ node: JSONNode?) -> Duration? {
        guard let seconds = node?.scalar.flatMap({ Double($0) }), (0..<1e11).contains(seconds) else { return nil }
        return .microseconds(Int64(seconds * 1e6))
    }
}
