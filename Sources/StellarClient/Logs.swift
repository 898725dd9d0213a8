package import StellarAPI
public import StellarCore
public import StellarPlatform
import SwiftProtobuf

extension ClusterClient {
    /// Returns the output of replicas on all nodes. Past lines come first, sorted by time.
    ///
    /// Each iteration makes a new request, and reads only as fast as you consume the lines. Leaving the loop or cancelling the
    /// task ends the request. Errors are thrown by the iteration.
    ///
    /// - Parameters:
    ///   - name: `APP`, `APP.SERVICE` or `APP.SERVICE.REPLICA`.
    ///   - last: The number of past lines of each replica, 0 or more; nil for all.
    ///   - since: Omits the lines before this time, which must be in the years 1970 to 9999.
    ///   - follow: Whether to keep waiting for new lines.
    ///   - onMissingNode: Receives each node whose output is missing. If it is nil, the iteration throws ``PartialResultError``
    ///     instead, after the past lines of the other nodes.
    /// - Returns: The lines.
    public func logs(
        of name: String,
        last: Int? = nil,
        since: Date? = nil,
        follow: Bool = false,
        onMissingNode: (@Sendable (MissingNode) -> Void)? = nil
    ) -> LogStream<LogLine> {
        let query = LogQuery(names: [name], last: last, since: since, follow: follow)
        return LogStream(query: query, onMissingNode: onMissingNode) { try await readLogs($0, receive: $1) }
    }

    /// Returns the events of an app, service or replica, or with nil, of the whole cluster.
    ///
    /// It works like ``logs(of:last:since:follow:onMissingNode:)``, but `last` counts the events of each node.
    public func events(
        of name: String? = nil,
        last: Int? = nil,
        since: Date? = nil,
        follow: Bool = false,
        onMissingNode: (@Sendable (MissingNode) -> Void)? = nil
    ) -> LogStream<ClusterEvent> {
        let query = LogQuery(names: name.map { [$0] } ?? [], last: last, since: since, follow: follow)
        return LogStream(query: query, onMissingNode: onMissingNode) { try await readEvents($0, receive: $1) }
    }

    /// Like ``logs(of:last:since:follow:onMissingNode:)``, with all filters. It passes the lines to `receive` in batches.
    public func readLogs(_ query: LogQuery, receive: (LogBatch<LogLine>) async -> Void) async throws {
        try await read(query, receive: receive) { try await $0.logs($1, $2) }
    }

    /// Like ``events(of:last:since:follow:onMissingNode:)``, with all filters. It passes the events to `receive` in batches.
    public func readEvents(_ query: LogQuery, receive: (LogBatch<ClusterEvent>) async -> Void) async throws {
        try await read(query, receive: receive) { try await $0.events($1, $2) }
    }

    private func read<Entry>(
        _ query: LogQuery,
        receive: (LogBatch<Entry>) async -> Void,
        method:
            @escaping @Sendable (APIClient.Replicas, ReplicaLogsRequest, (ReplicaLogsResponse) async throws -> Void)
            async throws -> Void
    ) async throws {
        let request = try query.request()
        var joiner = LogLineJoiner()
        var position = LogPosition()
        var attempts = 0
        var wasConnected = false
        var missing: [ClusterMissingNode] = []
        var isLive = false
        // If no node continues the log, report why it broke off.
        var interruption: (any Error)?
        while true {
            do {
                attempts += 1
                try await call { api in
                    wasConnected = true
                    try await method(api.replicas, position.resume(request)) { response in
                        if response.live { attempts = 0 }
                        interruption = nil
                        let records = joiner.add(position.advance(over: response, now: Date()))
                        await receive(LogBatch(records: records, missing: response.missing, isCaughtUp: response.live))
                        if !query.allowsMissingNodes { missing += response.missing }
                        isLive = isLive || response.live
                        if isLive { try missing.requireNone() }
                    }
                }
                break
            } catch let error as PartialResultError {
                throw error
            } catch {
                try Task.checkCancellation()
                let cause = interruption ?? error
                interruption = cause
                guard wasConnected, attempts < Self.maximumAttempts, connection.canMove, error.mayBeNodeFailure else {
                    throw cause
                }
                try await Task.sleep(for: .seconds(1))
            }
        }
        await receive(LogBatch(records: joiner.finish()))
        try missing.requireNone()
    }
}

/// Selects log lines or events.
public struct LogQuery: Sendable, Hashable {
    /// Each is `APP`, `APP.SERVICE` or `APP.SERVICE.REPLICA`. Without names, events are those of the whole cluster.
    public var names: [String]
    /// The number of past lines of each replica, or of past events of each node; nil for all.
    public var last: Int?
    /// Omits the entries before this time, which must be in the years 1970 to 9999.
    public var since: Date?
    /// Omits the entries after this time, which must be in the years 1970 to 9999.
    public var until: Date?
    /// Selects only the entries of this node.
    public var node: String?
    /// Whether to keep waiting for new entries.
    public var follow: Bool
    /// Whether to go on without the nodes in ``LogBatch/missingNodes``.
    ///
    /// If false, reading throws ``PartialResultError`` after the past entries of the other nodes, or when a followed node is lost.
    public var allowsMissingNodes = false

    /// Creates a query for all nodes.
    public init(names: [String], last: Int? = nil, since: Date? = nil, follow: Bool = false) {
        self.names = names
        self.last = last
        self.since = since
        self.follow = follow
    }

    fileprivate func request() throws -> ReplicaLogsRequest {
        let seconds: Range<Double> = 0..<253_402_300_800
        guard last ?? 0 >= 0, [since, until].allSatisfy({ seconds.contains($0?.timeIntervalSince1970 ?? 0) }) else {
            throw StellarError(.invalidArgument, "last must be 0 or more, and times must be in the years 1970 to 9999")
        }
        var request = ReplicaLogsRequest()
        request.names = names
        request.node = node ?? ""
        request.follow = follow
        if let last { request.last = UInt32(clamping: last) }
        if let since { request.since = .init(date: since) }
        if let until { request.until = .init(date: until) }
        return request
    }
}

/// Log lines or events that have arrived together.
public struct LogBatch<Entry: ClusterResult>: Sendable {
    package var records: [ReplicaLogRecord]
    package var missing: [ClusterMissingNode] = []

    /// The lines or events. There may be none.
    public var entries: [Entry] { records.map { Entry(json: $0) } }
    /// The nodes whose output has turned out to be missing since the previous batch.
    public var missingNodes: [MissingNode] { missing.nodes }
    /// Marks the end of the past entries of a ``LogQuery`` with `follow`. The mark is repeated after a move to another node.
    public var isCaughtUp = false
}

/// A line of a replica's output, as in `sctl logs`. A line of more than 1 MiB is split.
public struct LogLine: ClusterResult {
    /// The replica that printed the line.
    public var replica: ContainerID { document["name"].replica }
    /// The number of the run, if a job or a `pre_start` step printed the line.
    public var run: Int? { document["run"].int }
    /// The name of the replica's node.
    public var node: String { document["node"].text }
    /// When the line was printed, by the node's clock.
    public var time: Date? { document["time"].date }
    /// Whether the line was written to standard error.
    public var isStandardError: Bool { document["stream"].text == "stderr" }
    /// The line without its newline. It may not be valid UTF-8.
    public var bytes: [UInt8] {
        document["base64"].string.flatMap { Data(base64Encoded: $0) }.map { Array($0) } ?? Array(text.utf8)
    }
    /// The line as text, with invalid bytes replaced. It can contain control characters.
    public var text: String { document["text"].text }
    /// When the process that printed the line started, if that is known.
    public var processStartTime: Date? { document["started_at"].date }

    public let document: ResultDocument
    public init(document: ResultDocument) { self.document = document }
    public static func accepts(_ document: ResultDocument) -> Bool { document.has("name", "stream", "text") }
}

/// Something that has happened in the cluster, as in `sctl events`.
public struct ClusterEvent: ClusterResult {
    /// nil if the node is newer than this client.
    public var type: EventType? { document["type"].word() }
    /// The app, service or replica that the event is about, or a name for the cluster itself.
    public var subject: String { document["name"].text }
    /// The node that recorded it.
    public var node: String { document["node"].text }
    /// When it happened, by the node's clock.
    public var time: Date { document["time"].time }
    /// The values that belong to its type.
    public var fields: [String: String] { document["fields"].dictionary }
    /// The rest of a sentence that starts with the subject.
    public var text: String { document["text"].text }

    public let document: ResultDocument
    public init(document: ResultDocument) { self.document = document }
    public static func accepts(_ document: ResultDocument) -> Bool { document.has("time", "text") }
}

/// The lines or events of a log, as they arrive from the cluster.
public struct LogStream<Element: ClusterResult>: AsyncSequence, Sendable {
    fileprivate let query: LogQuery
    fileprivate let onMissingNode: (@Sendable (MissingNode) -> Void)?
    /// Makes the request, and passes each batch of lines to `send`.
    fileprivate let read: @Sendable (LogQuery, _ send: (LogBatch<Element>) async -> Void) async throws -> Void

    /// Starts the request.
    public func makeAsyncIterator() -> Iterator {
        let (batches, output) = AsyncThrowingStream.makeStream(of: [Element].self)
        let (demands, demand) = AsyncStream.makeStream(of: Void.self)
        let task = Task {
            var demands = demands.makeAsyncIterator()
            do {
                var query = query
                query.allowsMissingNodes = onMissingNode != nil
                try await read(query) { batch in
                    for node in batch.missingNodes { onMissingNode?(node) }
                    if await demands.next() != nil { output.yield(batch.entries) }
                }
                output.finish()
            } catch {
                output.finish(throwing: error)
            }
        }
        output.onTermination = { _ in task.cancel() }
        return Iterator(batches: batches.makeAsyncIterator(), demand: demand)
    }

    /// Iterates over the lines.
    public struct Iterator: AsyncIteratorProtocol {
        fileprivate var batches: AsyncThrowingStream<[Element], any Error>.Iterator
        fileprivate let demand: AsyncStream<Void>.Continuation
        fileprivate var lines: ArraySlice<Element> = []

        /// Returns the next line, or nil after the last one.
        public mutating func next(isolation actor: isolated (any Actor)? = #isolation) async throws -> Element? {
            while lines.isEmpty {
                demand.yield()
                guard let batch = try await batches.next(isolation: actor) else { break }
                lines = batch[...]
            }
            try Task.checkCancellation()
            return lines.popFirst()
        }
    }
}

/// How far a log has been read, so that another node can continue it without gaps or repeats.
struct LogPosition {
    /// The time of a stream's last record, and the number of records with that time.
    private typealias Mark = (time: Google_Protobuf_Timestamp, count: Int)

    private var marks: [LogLineJoiner.Source: Mark] = [:]
    /// What the current request is going to send again.
    private var repeats: [LogLineJoiner.Source: Mark] = [:]
    private var liveSince: Date?
    /// The time of each node's newest past record.
    private var pastEnds: [String: Date] = [:]
    /// Whether the current request also returns the older records that the first one left out because of `last`.
    private var isWidened = false

    mutating func resume(_ first: ReplicaLogsRequest) -> ReplicaLogsRequest {
        repeats = marks
        guard let liveSince else { return first }
        var request = first
        isWidened = first.hasLast
        request.clearLast()
        request.since = marks.values.map(\.time).min { $0.date < $1.date } ?? .init(date: liveSince)
        return request
    }

    /// Returns the records that are new.
    mutating func advance(over response: ReplicaLogsResponse, now: Date) -> [ReplicaLogRecord] {
        if response.live, liveSince == nil {
            liveSince = now
            pastEnds = Dictionary(marks.map { ($0.key.node, $0.value.time.date) }, uniquingKeysWith: max)
        }
        return response.records.filter { record in
            let source = LogLineJoiner.Source(replica: record.replica, node: record.node, isError: record.isStderr)
            if isWidened, marks[source] == nil, let end = pastEnds[record.node], record.time.date <= end {
                return false
            }
            if let (time, count) = repeats[source] {
                if record.time == time { repeats[source]?.count -= 1 }
                if record.time == time ? count > 0 : record.time.date <= time.date { return false }
                repeats[source] = nil
            }
            marks[source] = (record.time, marks[source].map { $0.time == record.time ? $0.count + 1 : 1 } ?? 1)
            return true
        }
    }
}

/// Joins partial log records into whole lines.
struct LogLineJoiner {
    /// The number of bytes after which an unterminated line is returned anyway.
    private static let longestLine = 1 << 20

    fileprivate struct Source: Hashable {
        var replica: String
        var node: String
        var isError: Bool
    }

    private var incomplete: [Source: ReplicaLogRecord] = [:]

    /// Returns the lines that these records complete.
    mutating func add(_ records: [ReplicaLogRecord]) -> [ReplicaLogRecord] {
        records.compactMap { record in
            var line = record
            let source = Source(replica: record.replica, node: record.node, isError: record.isStderr)
            if let start = incomplete.removeValue(forKey: source) { line.text = start.text + record.text }
            line.partial = false
            guard record.partial, line.text.count < Self.longestLine else { return line }
            incomplete[source] = line
            return nil
        }
    }

    /// Returns the unterminated lines.
    mutating func finish() -> [ReplicaLogRecord] {
        exchange(&incomplete, with: [:]).values.sorted { $0.replica < $1.replica }
    }
}
