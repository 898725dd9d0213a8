import FoundationEssentials
import Glibc
import StellarAPI
import StellarCore
import StellarSystem
import SwiftProtobuf

/// The file that keeps this node's graphs across restarts and crashes of the daemon.
///
/// It starts with each app's whole history, and later samples are appended. A line is `CHECKSUM APP RECORD`, where the record
/// is a `HistoryResponse` in base64. Damaged lines are skipped.
actor MetricJournal {
    /// The file is rewritten once an hour. Doing that for every sample would wear out an SD card.
    static let maximumAppends = 240
    /// The largest possible file, with 100 busy apps, has about 12 MB.
    private static let maximumSize = 16 << 20

    private let path: String
    private var savedApps: Set<String> = []
    /// 0 after a start or a failure, because the file may then lack samples or end in the middle of a line.
    private var appendsLeft = 0

    init(path: String) { self.path = path }

    /// Returns the saved histories by app; empty if there is no file.
    func load() async throws -> [String: MetricHistory] {
        let histories = try await blocking { [path] in
            var status = stat()
            stat(path, &status)
            return Self.decode(try Disk.tail(path, bytes: min(status.st_size, Self.maximumSize)))
        }
        savedApps = Set(histories.keys)
        return histories
    }

    /// Saves the newest sample of each app. Calls must not overlap.
    ///
    /// - Parameter histories: All histories, which already include `samples`.
    func save(_ samples: [String: MonitorPoint], of histories: [String: MetricHistory]) async throws {
        guard !histories.isEmpty || !savedApps.isEmpty else { return }
        let left = exchange(&appendsLeft, with: 0)
        if left > 0, savedApps.isSubset(of: histories.keys) {
            let text = try samples.map { app, sample in try Self.line(.with { $0.points = [sample] }, of: app) }
                .joined()
            try await blocking { [path] in try Self.append(text, to: path) }
            appendsLeft = left - 1
        } else {
            try await blocking { [path] in
                let lines = try histories.flatMap { app, history in
                    try history.records.map { try Self.line($0, of: app) }
                }
                try Disk.replace(path, with: lines.joined(), mode: 0o600, isDurable: true)
            }
            appendsLeft = Self.maximumAppends
        }
        savedApps = Set(histories.keys)
    }

    static func line(_ record: MonitorHistoryResponse, of app: String) throws -> String {
        let bytes: [UInt8] = try record.serializedBytes()
        let content = "\(app) \(Data(bytes).base64EncodedString())"
        return "\(fingerprint(of: content)) \(content)\n"
    }

    static func decode(_ bytes: [UInt8]) -> [String: MetricHistory] {
        var histories: [String: MetricHistory] = [:]
        for line in bytes.split(separator: UInt8(ascii: "\n")) {
            let fields = line.split(separator: UInt8(ascii: " "), maxSplits: 2).map {
                String(decoding: $0, as: UTF8.self)
            }
            guard fields.count == 3, fields[0] == fingerprint(of: "\(fields[1]) \(fields[2])"),
                let data = Data(base64Encoded: fields[2]),
                let record = try? MonitorHistoryResponse(serializedBytes: Array(data))
            else { continue }
            histories[fields[1], default: MetricHistory()].restore(record)
        }
        return histories
    }

    private static func append(_ text: String, to path: String) throws {
        let descriptor = open(path, O_WRONLY | O_APPEND | O_CLOEXEC)
        guard descriptor >= 0 else { throw Disk.failure("open", path) }
        defer { close(descriptor) }
        let written = write(descriptor, text, text.utf8.count)
        guard written == text.utf8.count else { throw Disk.failure("write", path, written < 0 ? errno : ENOSPC) }
    }
}
