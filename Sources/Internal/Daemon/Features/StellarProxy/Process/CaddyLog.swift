import Glibc
import StellarCore
import StellarSystem

/// Reads Caddy's log, which has one line of JSON for each warning or error.
struct CaddyLog: Sendable {
    struct Entry: Sendable, Hashable {
        /// Seconds since 1970.
        var time: Int64
        var isError: Bool
        /// The Caddy logger's name, such as `tls.obtain`.
        var part: String
        var message: String
        var error: String
        /// The host name, if the entry is about a certificate.
        var host: String
    }

    /// How much of the end of the file to read. This is enough for a few dozen entries.
    private static let maximumBytes = 64 << 10

    static let file = "caddy.log"

    private let directory: String
    /// The last entry and file size that ``news()`` saw; nil before the first call.
    private var last: Entry?
    private var size: off_t?

    init(directory: String) { self.directory = directory }

    /// The most recent entries, oldest first.
    func entries() -> [Entry] {
        let bytes = try? DirectoryOwner.access(directory) {
            try Disk.tail("\($0)/\(Self.file)", bytes: Self.maximumBytes)
        }
        return (bytes ?? []).split(separator: UInt8(ascii: "\n")).compactMap { Entry(Array($0)) }
    }

    /// Returns the errors logged since the previous call, and nothing on the first call. Per-request errors are
    /// omitted, because any client can cause them.
    mutating func news() -> [Entry] {
        var status = stat()
        let present = stat("\(directory)/\(Self.file)", &status) == 0 ? status.st_size : 0
        guard present != size else { return [] }
        let (all, isFirst) = (entries(), size == nil)
        // If the log was rotated, the last entry is not found and every entry is new.
        let new = all[(all.lastIndex { $0 == last }.map { $0 + 1 } ?? 0)...]
        (last, size) = (all.last ?? last, present)
        return isFirst ? [] : new.filter { $0.isError && !"\($0.part).".hasPrefix("http.") }
    }
}

extension CaddyLog.Entry {
    /// Returns nil if the line is not a complete log entry.
    init?(_ line: [UInt8]) {
        guard let root = try? JSONReader.read(line, maximumSize: line.count) else { return nil }
        func text(_ name: String) -> String? { root[name]?.scalar }
        guard let time = text("ts").flatMap(Double.init).flatMap({ Int64(exactly: $0.rounded(.down)) }),
            let message = text("msg")
        else { return nil }
        self.init(
            time: time,
            isError: ["error", "fatal"].contains(text("level")),
            part: text("logger") ?? "",
            message: message,
            // Depending on Caddy's version, a failed ACME challenge has a problem object instead of an error.
            error: text("error") ?? root["problem"]?["detail"]?.scalar ?? "",
            host: text("identifier") ?? ""
        )
    }
}
