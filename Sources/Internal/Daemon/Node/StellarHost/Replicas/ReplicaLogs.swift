package import StellarAPI
import StellarCore
import StellarLogs
package import StellarPeers
import StellarPlanning
import StellarRPC
import StellarRPCProtobuf
package import StellarState
import StellarSystem
import SwiftProtobuf
import Synchronization

/// Merges replica logs or events from all nodes. Each node reads its own files.
package struct ReplicaLogs: Sendable {
    package enum Content: Sendable {
        case output, events

        fileprivate var method: RPCMethod {
            switch self {
            case .output: StellarMethods.Replicas.logs
            case .events: StellarMethods.Replicas.events
            }
        }
    }

    package typealias Send = @Sendable (ReplicaLogsResponse) async throws -> Void

    /// The polling interval for new lines. It is short enough that output appears instant.
    private static let period = Duration.milliseconds(10)
    /// How often to look for new replicas and nodes.
    private static let searchPeriod = Duration.seconds(1)
    /// The limit on concurrent readers, each of which polls a hundred times a second.
    private static let maximumReaders = 200
    private static let readers = Atomic(0)
    package var cluster: ClusterOperations
    package var files: HostFiles
    package var cache: LiveAppCache
    package var content = Content.output

    package init(cluster: ClusterOperations, files: HostFiles, cache: LiveAppCache, content: Content = Content.output) {
        self.cluster = cluster
        self.files = files
        self.cache = cache
        self.content = content
    }

    /// Sends the requested lines. With `follow`, it continues until cancelled.
    ///
    /// - Throws: `StellarError`, with `notFound` if the app does not exist and has no logs.
    package func read(_ request: ReplicaLogsRequest, to send: @escaping Send) async throws {
        defer { Self.readers.subtract(1, ordering: .relaxed) }
        guard Self.readers.add(1, ordering: .relaxed).newValue <= Self.maximumReaders else {
            throw StellarError(.resourceExhausted, "this node already has \(Self.maximumReaders) log readers")
        }
        let isAboutAll = content == .events && request.names.isEmpty
        let selections = isAboutAll ? [] : try ReplicaSearch.selections(request.names)
        let all = await cluster.members()
        let nodes = request.node.isEmpty ? all : all.filter { $0.id == request.node }
        guard !nodes.isEmpty else { throw StellarError(.notFound, "node \(request.node) not found") }
        let span: ReplicaLog.Span = try request.span()
        let own = nodes.contains(where: \.isSelf) ? try logs(selections, span, isTail: request.hasLast) : []
        // A deleted app still has events, which a filter may hide. A client may also follow an app before its first deploy.
        let isFiltered =
            request.hasSince || request.hasUntil || !request.node.isEmpty || request.hasLast && request.last == 0
        let mayBeEmpty = content == .events && (isFiltered || request.follow)
        let unknown = mayBeEmpty ? [] : selections.filter { !isKnown($0) }.map(\.description)
        // Any node may have events of an app.
        let homes = content == .events ? Set(nodes.map(\.id)) : cache.nodes(of: selections)
        // The first response shows the caller that the call works, however long the search takes.
        try await send(.with { $0.missing = nodes.missing(among: homes) })
        guard nodes.contains(where: \.isReachable) else {
            let hasLines: Bool = try await merge(own, for: selections, unknown: unknown, to: send)
            let isFound: Bool = hasLines || content == .output && !own.isEmpty
            if !isFound, let name = unknown.first { throw StellarError(.notFound, "\(name) not found") }
            if request.follow {
                try await send(.with { $0.live = true })
                async let _ = try? followOthers([:], request, send)
                try await follow(own, selections, request, send)
            }
            return
        }
        try await readEverywhere(own, nodes.filter(\.isReachable), selections, request, unknown, send)
    }

    /// Sends the past lines.
    ///
    /// - Returns: Whether there were any.
    private func merge(
        _ sources: [any LogSource],
        for selections: [Selection],
        unknown: [String],
        to send: Send
    ) async throws -> Bool {
        var hasLines: Bool = false
        try await LogMerge(sources: sources).run { merged in
            let records: [ReplicaLogRecord] = filter(merged, for: selections, unknown: unknown)
            hasLines = hasLines || !records.isEmpty
            try await send(.with { $0.records = records })
        }
        return hasLines
    }

    /// Leaves out the events of a whole app if only unknown parts of it are selected. They would make a typo look like a service.
    private func filter(
        _ records: [ReplicaLogRecord],
        for selections: [Selection],
        unknown: [String]
    ) -> [ReplicaLogRecord] {
        guard !unknown.isEmpty else { return records }
        let apps = cache.current.apps
        return records.filter { record in
            apps[record.replica] == nil
                || selections.contains { $0.app == record.replica && !unknown.contains($0.description) }
        }
    }

    /// Whether the selected app, service or replica exists, even if it has no output.
    private func isKnown(_ selection: Selection) -> Bool {
        guard let desired = cache.current.apps[selection.app] else { return false }
        return selection.service == nil || !desired.stopped(selection).isEmpty
            || desired.assignment.entries.contains { selection.contains($0.slot) }
    }

    private func logs(_ selections: [Selection], _ span: ReplicaLog.Span, isTail: Bool) throws -> [ReplicaLog] {
        guard content == .output else {
            return [ReplicaLog(events: files.events, about: selections, on: cluster.own.id, span)]
        }
        let runs = Set(selections.flatMap(latestRuns).map(\.container.description))
        return try files.logs().filter { log in
            guard let id = ContainerID(log.id) else { return false }
            return runs.contains(log.id)
                || selections.contains {
                    $0.contains(id) && (!log.isEnded || showsRemoved(id, for: $0, isTail: isTail))
                }
        }.map { files.log($0.id, on: cluster.own.id, span) }
    }

    /// The latest run of each selected job, and of each selected service whose `pre_start` step has not succeeded.
    private func latestRuns(_ selection: Selection) -> [JobRun] {
        Dictionary(grouping: cache.store.jobRuns(of: selection.app), by: \.replica.service).compactMap(\.value.last)
            .filter { selection.contains($0.replica) && ($0.trigger != .preStart || $0.state != .succeeded) }
    }

    /// Whether to show the log of a removed replica. A rolling update alternates between replica numbers, so a service's history
    /// would have gaps without them. A tail has the last lines of each replica, so it leaves them out unless no other is left.
    private func showsRemoved(_ id: ContainerID, for selection: Selection, isTail: Bool) -> Bool {
        guard selection.replica == nil, let desired = cache.current.apps[selection.app] else { return true }
        let current = desired.assignment.entries.map(\.slot).filter(selection.contains)
        return current.isEmpty || !isTail && !id.isTemporary && current.contains { $0.service == id.service }
    }

    // MARK: Other nodes

    private func readEverywhere(
        _ own: [ReplicaLog],
        _ others: [NodeView],
        _ selections: [Selection],
        _ request: ReplicaLogsRequest,
        _ unknown: [String],
        _ send: @escaping Send
    ) async throws {
        try await withThrowingTaskGroup(of: Void.self) { group in
            let (opened, continuation) = AsyncStream.makeStream(of: (String, RemoteLog?).self)
            for node in others {
                group.addTask {
                    await self.open(node, request) { log in
                        continuation.yield((node.id, log))
                        // Keep the call open until this returns.
                        await log?.hold()
                    }
                }
            }
            var (remote, waiting) = ([String: RemoteLog](), others.count)
            for await (node, log) in opened {
                remote[node] = log
                waiting -= 1
                if waiting == 0 { break }
            }
            let sources: [any LogSource] = own + remote.sorted { $0.key < $1.key }.map(\.value)
            let hasLines: Bool = try await merge(sources, for: selections, unknown: unknown, to: send)
            for node in others {
                let failure = remote[node.id].map(\.failure) ?? RemoteLog.unreachable
                if let failure { try await send(.with { $0.missing = [ClusterMissingNode(node.id, reason: failure)] }) }
            }
            if let name = unknown.first, !hasLines {
                throw StellarError(.notFound, "\(name) not found")
            }
            if request.follow {
                try await send(.with { $0.live = true })
                try await withThrowingTaskGroup(of: Void.self) { live in
                    live.addTask { try await self.follow(own, selections, request, send) }
                    live.addTask { [remote] in try await self.followOthers(remote, request, send) }
                    try await live.waitForAll()
                }
            }
            group.cancelAll()
        }
    }

    /// Opens another node's logs for the duration of `body`, which gets nil if they cannot be opened.
    private func open(
        _ node: NodeView,
        _ request: ReplicaLogsRequest,
        _ body: @Sendable (RemoteLog?) async -> Void
    ) async {
        var request = request
        request.node = node.id
        do {
            let client = try await cluster.clients.client(node, limit: nil)
            try await client.rpc.serverStreaming(
                content.method,
                request,
                returning: ReplicaLogsResponse.self
            ) { responses in
                await body(RemoteLog(node: node, responses: responses, clock: cluster.clock))
            }
        } catch {
            await body(nil)
        }
    }

    /// Sends new lines from other nodes until cancelled, including nodes that join or reconnect later.
    private func followOthers(
        _ logs: [String: RemoteLog],
        _ request: ReplicaLogsRequest,
        _ send: @escaping Send
    ) async throws {
        let followed = NodeNames(Set(logs.keys))
        // Detecting a lost connection takes time, so resume from the last record that each node sent.
        let now = WallClock.nanoseconds()
        let start = Google_Protobuf_Timestamp(seconds: now / 1_000_000_000, nanos: Int32(now % 1_000_000_000))
        let ends = Mutex(logs.filter { $0.value.failure == nil }.mapValues { _ in start })
        let follow = { @Sendable (node: String, log: RemoteLog) async throws in
            try await log.follow { response in
                try await send(response)
                if let last = response.records.last?.time { ends.withLock { $0[node] = last.next } }
            }
        }
        var request = request
        // A node that is down now will have lines that its replicas wrote meanwhile.
        if request.hasLast || !request.hasSince { request.since = start }
        request.clearLast()
        try await withThrowingTaskGroup(of: Void.self) { group in
            for (node, log) in logs {
                group.addTask {
                    try await follow(node, log)
                    followed.remove(node)
                }
            }
            while request.node.isEmpty {
                try await cluster.clock.sleep(for: Self.searchPeriod)
                for node in await cluster.nodes() where node.isReachable {
                    guard followed.insert(node.id) else { continue }
                    var request = request
                    if let end = ends.withLock({ $0[node.id] }) { request.since = end }
                    group.addTask { [request] in
                        await self.open(node, request) { log in if let log { try? await follow(node.id, log) } }
                        followed.remove(node.id)
                    }
                }
            }
            try await group.waitForAll()
        }
    }

    // MARK: This node

    /// Sends new lines from this node's replicas until cancelled, including replicas that start later.
    private func follow(
        _ logs: [ReplicaLog],
        _ selections: [Selection],
        _ request: ReplicaLogsRequest,
        _ send: Send
    ) async throws {
        guard request.node.isEmpty || request.node == cluster.own.id else { return }
        var (logs, span, nextSearch) = (logs, try request.span(), cluster.clock.now + Self.searchPeriod)
        span.last = nil
        while true {
            // Read the logs round-robin, so that a noisy replica cannot starve the others.
            var isQuiet = true
            for log in logs {
                log.goOn()
                let records = try await log.next()
                guard !records.isEmpty else { continue }
                isQuiet = false
                try await send(.with { $0.records = records })
            }
            if content == .output, cluster.clock.now >= nextSearch {
                nextSearch = cluster.clock.now + Self.searchPeriod
                let known = Set(logs.map(\.id))
                logs += try self.logs(selections, span, isTail: request.hasLast).filter { !known.contains($0.id) }
            }
            if isQuiet { try await cluster.clock.sleep(for: Self.period) }
        }
    }
}

extension LiveAppCache {
    /// The nodes that the selected replicas are assigned to.
    func nodes(of selections: [Selection]) -> Set<String> {
        Set(
            selections.flatMap { selection in
                current.apps[selection.app]?.assignment.entries.filter { selection.contains($0.slot) }.map(\.node) ?? []
            }
        )
    }
}

/// The set of nodes whose logs are being followed.
private final class NodeNames: Sendable {
    private let names: Mutex<Set<String>>

    init(_ names: Set<String>) { self.names = Mutex(names) }

    /// - Returns: Whether the name was newly inserted.
    func insert(_ name: String) -> Bool { names.withLock { $0.insert(name).inserted } }

    func remove(_ name: String) { names.withLock { _ = $0.remove(name) } }
}

extension ReplicaLogsRequest {
    fileprivate func span() throws -> ReplicaLog.Span {
        func nanoseconds(_ time: Google_Protobuf_Timestamp) -> Int64 {
            min(max(time.seconds, 0), 9_000_000_000) * 1_000_000_000 + Int64(time.nanos)
        }
        return ReplicaLog.Span(
            since: hasSince ? nanoseconds(since) : 0,
            until: hasUntil ? nanoseconds(until) : .max,
            last: hasLast ? Int(last) : nil,
            literals: try LogLiterals(of: self)
        )
    }
}

extension Google_Protobuf_Timestamp {
    /// A nanosecond later.
    fileprivate var next: Google_Protobuf_Timestamp {
        nanos < 999_999_999 ? .init(seconds: seconds, nanos: nanos + 1) : .init(seconds: seconds + 1)
    }
}
