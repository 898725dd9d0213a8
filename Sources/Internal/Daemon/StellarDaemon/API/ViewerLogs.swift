import FoundationEssentials
import StellarAPI
import StellarRPC
import StellarState
import Synchronization

/// Masks secrets in the log records of one call, and only then searches them, so that a search cannot confirm a guess.
///
/// A value can span the records of a long or slowly written line, so the end of an unfinished line waits for its next part.
final class ViewerLogs: Sendable {
    private struct Stream: Hashable, Sendable {
        var replica: String
        var node: String
        var isStderr: Bool
    }

    /// The masking state of one replica's stdout or stderr.
    private struct StreamState: Sendable {
        /// The latest record, with only the text that is held back.
        var held: ReplicaLogRecord
        /// Whether any of the stream's text has been sent.
        var hasBegun: Bool
        var sieve: LogSieve?
    }

    /// The start of the lines that runc and the init process write to a container's log. They quote its command.
    private static let runtimePrefixes: [String] = ["runc create failed", "runc run failed", "[FATAL tini"]

    private let mask: @Sendable (_ app: String) -> SecretMask
    private let literals: LogLiterals?
    private let streams: Mutex<[Stream: StreamState]> = Mutex([:])

    init(literals: LogLiterals? = nil, mask: @escaping @Sendable (_ app: String) -> SecretMask) {
        self.literals = literals
        self.mask = mask
    }

    /// Returns nil if the caller may read the secrets.
    convenience init?(for caller: Caller, store: any StoreBackend, literals: LogLiterals? = nil) {
        guard caller.isViewer else { return nil }
        self.init(literals: literals) { store.secretMask(of: $0) }
    }

    func masking(_ records: [ReplicaLogRecord]) -> [ReplicaLogRecord] {
        func app(of record: ReplicaLogRecord) -> String { String(record.replica.prefix { $0 != "." }) }
        // Read the secrets for each batch, because they can change while a client follows the logs.
        var masks: [String: SecretMask] = [:]
        for name in Set(records.map(app)) { masks[name] = mask(name) }
        var result: [ReplicaLogRecord] = []
        for var record in records {
            guard let mask = masks[app(of: record)] else { continue }
            let stream: Stream = Stream(replica: record.replica, node: record.node, isStderr: record.isStderr)
            let previous: StreamState? = streams.withLock { $0[stream] }
            let text: [UInt8] = Array(previous?.held.text ?? Data()) + Array(record.text)
            // The request's start time can be in the middle of a line.
            let hadBegun: Bool = previous?.hasBegun ?? false
            let (shown, rest) = mask.masking(text, lacksStart: !hadBegun, lacksEnd: record.partial)
            record.text = Data(rest)
            var state: StreamState = StreamState(
                held: record,
                hasBegun: hadBegun || !shown.isEmpty || !record.partial,
                sieve: previous?.sieve ?? literals.map { LogSieve($0) }
            )
            let visible: [UInt8] = Self.hidingCommand(in: shown)
            let isPartial: Bool = record.partial
            let isKept: Bool = visible.withUnsafeBytes { state.sieve?.keeps($0, isPartial: isPartial) ?? true }
            streams.withLock { [state] in $0[stream] = state }
            record.text = Data(visible)
            if isKept { result.append(record) }
        }
        return result
    }

    private static func hidingCommand(in text: [UInt8]) -> [UInt8] {
        guard runtimePrefixes.contains(where: { text.starts(with: $0.utf8) }) else { return text }
        return Array(ViewerText.redacting(String(decoding: text, as: UTF8.self)).utf8)
    }

    /// Returns the text that is still held back. Call it after the last record.
    func finish() -> [ReplicaLogRecord] {
        let records: [ReplicaLogRecord] = streams.withLock { $0.values.map(\.held) }.filter { !$0.text.isEmpty }
        return records.map { record in
            var last: ReplicaLogRecord = record
            last.text = Data(SecretMask.masking(rest: Array(record.text)))
            return last
        }
    }
}

extension ReplicaLogRecord {
    /// An event as the view role may see it.
    var redactedEvent: ReplicaLogRecord {
        var event: ReplicaLogRecord = self
        event.text = Data(ViewerText.redacting(String(decoding: text, as: UTF8.self)).utf8)
        event.eventFields = eventFields.mapValues { ViewerText.redacting($0) }
        return event
    }
}
