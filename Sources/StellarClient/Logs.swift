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
        var request = try query.request()
        var search: LogSearch? = try LogSearch(query)
        if let search { request.search(for: search.literals) }
        var joiner = LogLineJoiner()
        var position = LogPosition(literals: search?.literals)
        var attempts = 0
        var wasConnected = false
        var missing: [ClusterMissingNode] = []
        var isLive = false
        // If no node continues the log, report why it broke off.
        var interruption: (any Error)?
        while true {
            do {
                attempts += 1
                request.follow = query.follows(at: Date())
                try await call(timeout: request.follow ? query.timeToFollow(from: Date()) : nil) { api in
                    wasConnected = true
                    try await method(api.replicas, position.resume(request)) { response in
                        if response.live { attempts = 0 }
                        interruption = nil
                        let lines: [ReplicaLogRecord] = joiner.add(position.advance(over: response, now: Date()))
                        let records: [ReplicaLogRecord] = search?.add(lines, endsPast: response.live) ?? lines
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
                // The nodes follow forever. After the timeout, a last request gets the lines that were still on their way.
                if request.follow, !query.follows(at: Date()) { continue }
                let cause = interruption ?? error
                interruption = cause
                guard wasConnected, attempts < Self.maximumAttempts, connection.canMove, error.mayBeNodeFailure else {
                    throw cause
                }
                try await Task.sleep(for: .seconds(1))
            }
        }
        let unfinished: [ReplicaLogRecord] = joiner.finish()
        let rest: [ReplicaLogRecord] = search?.add(unfinished, endsPast: true) ?? unfinished
        await receive(LogBatch(records: rest, isCaughtUp: query.follow && !isLive))
        try missing.requireNone()
    }
}

/// Selects log lines or events.
public struct LogQuery: Sendable, Hashable {
    /// How long following continues after ``until``, so that the last lines have reached their files.
    private static let untilMargin: Duration = .milliseconds(250)
    /// A year. A call's timeout cannot express every date, and nobody waits that long.
    private static let longestFollowSeconds: Double = 365 * 86_400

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
    /// Selects only the entries whose text matches this regular expression, in the syntax of Swift's `Regex`.
    ///
    /// ``last`` then counts the matches of all replicas or nodes together. A search of log lines is fastest if every match
    /// has to contain some plain ASCII text, because the nodes can then leave out the other lines.
    public var pattern: String?
    /// Whether to keep waiting for new entries. That ends when this machine's clock has passed ``until``.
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

    fileprivate func follows(at now: Date) -> Bool { follow && now < until ?? .distantFuture }

    /// Returns nil if following does not end.
    fileprivate func timeToFollow(from now: Date) -> Duration? {
        guard let seconds = until?.timeIntervalSince(now), seconds < Self.longestFollowSeconds else { return nil }
        return .seconds(seconds) + Self.untilMargin
    }

    fileprivate func request() throws -> ReplicaLogsRequest {
        let seconds: Range<Double> = 0..<253_402_300_800
        guard last ?? 0 >= 0, [since, until].allSatisfy({ seconds.contains($0?.timeIntervalSince1970 ?? 0) }) else {
            throw StellarError(.invalidArgument, "last must be 0 or more, and times must be in the years 1970 to 9999")
        }
        var request = ReplicaLogsRequest()
        request.names = names
        request.node = node ?? ""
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
    /// The values that belong to its type, as text. ``user``, ``replicaState`` and other members have them with their types.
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
