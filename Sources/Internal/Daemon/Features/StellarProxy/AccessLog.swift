import Glibc
package import StellarAPI
import StellarCore
import StellarSystem
import SwiftProtobuf

/// Reads Caddy's access log, which has one line of JSON for each request.
///
/// To save CPU time and disk writes, Caddy writes at most ``entriesPerSecond``. Errors have a budget of their own.
/// It also writes a sample of all requests, from which ``RequestWeights`` estimates those that have no entry.
package final class AccessLog {
    package static let file = "access.log"
    static let entriesPerSecond = 500
    static let requestsPerSample = 20
    /// The name of a sample's first field. In an entry, the same field is named `level`.
    static let sampleKey = "sample"
    /// Caddy rotates the file at 10 MB.
    private static let maximumBytes = 11 << 20
    /// Longer lines are skipped.
    private static let maximumLineBytes = 64 << 10
    /// Longer paths are truncated.
    private static let maximumPathLength = 1024

    private let directory: String
    /// The open file, or -1. It stays open so that its last lines can still be read after a rotation.
    private var descriptor: Int32 = -1
    private var offset: off_t = 0

    package init(directory: String) { self.directory = directory }

    deinit { if descriptor >= 0 { close(descriptor) } }

    /// Returns the complete lines that were added since the previous call. The first call returns all lines of the current file.
    package func readNewLines() -> [ArraySlice<UInt8>] {
        let current = openCurrent()
        let lines = readToEnd()
        guard current >= 0 else { return lines }
        guard Self.status(of: current)?.st_ino != Self.status(of: descriptor)?.st_ino else {
            close(current)
            return lines
        }
        if descriptor >= 0 { close(descriptor) }
        descriptor = current
        offset = 0
        return lines + readToEnd()
    }

    /// Makes ``readNewLines()`` skip the lines that the file has now.
    package func skipToEnd() {
        if descriptor < 0 { descriptor = openCurrent() }
        offset = Self.status(of: descriptor)?.st_size ?? 0
    }

    private func openCurrent() -> Int32 {
        DirectoryOwner.access(directory) { open("\($0)/\(Self.file)", O_RDONLY | O_NONBLOCK | O_CLOEXEC) } ?? -1
    }

    private func readToEnd() -> [ArraySlice<UInt8>] {
        guard let size = Self.status(of: descriptor)?.st_size else { return [] }
        offset = max(size < offset ? 0 : offset, size - off_t(Self.maximumBytes))
        var bytes = [UInt8](repeating: 0, count: Int(size - offset))
        let count = pread(descriptor, &bytes, bytes.count, offset)
        guard count > 0, let end = bytes[..<count].lastIndex(of: UInt8(ascii: "\n")) else { return [] }
        offset += off_t(end + 1)
        return bytes[..<end].split(separator: UInt8(ascii: "\n"))
    }

    private static func status(of descriptor: Int32) -> stat? {
        var status = stat()
        return fstat(descriptor, &status) == 0 ? status : nil
    }

    /// Parses a line. Returns nil if it is not an access log entry.
    package static func entry(from line: ArraySlice<UInt8>) -> ProxyLogEntry? {
        guard let root = try? JSONReader.read(Array(line), maximumSize: maximumLineBytes),
            root[sampleKey] == nil, let request = root["request"],
            let time = duration(root["ts"])
        else { return nil }
        var entry = ProxyLogEntry()
        entry.time.seconds = time.components.seconds
        entry.time.nanos = Int32(time.components.attoseconds / 1_000_000_000)
        entry.client = (request["client_ip"] ?? request["remote_ip"])?.scalar ?? ""
        entry.method = request["method"]?.scalar ?? ""
        entry.host = hostName(of: request["host"]?.scalar ?? "")
        // Query strings often contain tokens, and the `view` role can read this log.
        var path = (request["uri"]?.scalar ?? "").prefix { $0 != "?" }
        // A request may have a whole URL as its target (RFC 9112, section 3.2.2).
        if !path.hasPrefix("/"), let scheme = path.firstRange(of: "://") {
            path = path[scheme.upperBound...].drop { $0 != "/" }
        }
        entry.path = String(path.prefix(maximumPathLength))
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

    /// A `Host` header in lower case, without its port or a trailing dot.
    package static func hostName(of header: String) -> String {
        let host = header.lowercased()
        return host.hasPrefix("[") ? host : host.prefix { $0 != ":" }.split(separator: ".").joined(separator: ".")
    }

    /// Reads only the fields that metrics need. This runs for every request, so it searches the line instead of parsing it.
    ///
    /// A client cannot forge a match: inside a JSON string, every quote has a backslash before it.
    package static func summary(
        of line: ArraySlice<UInt8>
    ) -> (host: String, path: String, status: Int, seconds: Double)? {
        line.withUnsafeBytes { bytes in
            var offset = 0
            // Caddy writes these fields in this order.
            func value(after key: StaticString, until end: Unicode.Scalar) -> String? {
                guard let base = bytes.baseAddress else { return nil }
                let length = key.utf8CodeUnitCount
                while offset + length <= bytes.count,
                    bytes[offset] != key.utf8Start[0] || memcmp(base + offset, key.utf8Start, length) != 0
                {
                    offset += 1
                }
                offset += length
                guard offset <= bytes.count else { return nil }
                let text = bytes[offset...].prefix(300).prefix { $0 != UInt8(ascii: end) && $0 != UInt8(ascii: "}") }
                return String(decoding: UnsafeRawBufferPointer(rebasing: text), as: UTF8.self)
            }
            guard let host = value(after: #","host":""#, until: "\"") else { return nil }
            // A sample has no path.
            let hasPath = !line.starts(with: RequestWeights.samplePrefix)
            let uri = hasPath ? value(after: #","uri":""#, until: "\"") : ""
            guard let uri,
                let seconds = value(after: #","duration":"#, until: ",").flatMap({ Double($0) }),
                let status = value(after: #","status":"#, until: ",").flatMap({ Int($0) }),
                (0..<1e9).contains(seconds), (0..<1000).contains(status)
            else { return nil }
            return (host, String(decoding: uri.utf8.prefix { $0 != UInt8(ascii: "?") }, as: UTF8.self), status, seconds)
        }
    }

    /// Reads a number of seconds.
    private static func duration(_ node: JSONNode?) -> Duration? {
        guard let seconds = node?.scalar.flatMap({ Double($0) }), (0..<1e11).contains(seconds) else { return nil }
        return .microseconds(Int64(seconds * 1e6))
    }
}

/// Tells how many requests each line of the access log stands for. Pass it all lines, in order.
///
/// An entry is one request. A sample counts only while entries are being dropped, which shows as consecutive samples.
package struct RequestWeights: Sendable {
    /// Two samples can be adjacent without any dropped entry, because a reload restarts Caddy's count.
    private static let shortestRun = 3
    fileprivate static let samplePrefix = Array(#"{"\#(AccessLog.sampleKey)":"#.utf8)

    /// The number of samples since the last entry, for errors and for other requests.
    private var runs = (errors: 0, others: 0)

    package init() {}

    package mutating func weight(of line: ArraySlice<UInt8>) -> Int {
        let isSample = line.starts(with: Self.samplePrefix)
        let isError = line.drop { $0 != UInt8(ascii: ":") }.starts(with: #":"error""#.utf8)
        let run = isSample ? (isError ? runs.errors : runs.others) + 1 : 0
        if isError { runs.errors = run } else { runs.others = run }
        guard isSample else { return 1 }
        return AccessLog.requestsPerSample * (run < Self.shortestRun ? 0 : run == Self.shortestRun ? run : 1)
    }
}
