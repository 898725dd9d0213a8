import NIOCore
import NIOPosix
import StellarCore

/// Serves UDP queries on a dedicated thread. Answers from the zone directly, and passes queries that need an upstream
/// server to ``NameserverDriver``.
final class DatagramServer {
    /// A query for the driver.
    private struct Forwarded: Sendable {
        var bytes: [UInt8]
        var decision: NameserverMachine.Decision
        var peer: DatagramSocket.Peer
        /// The zone's version.
        var version: Int
    }

    private let socket: DatagramSocket
    private let rules: QueryRules
    private let driver: NIOLoopBoundBox<NameserverDriver>
    private var recent = RecentResponses()
    private var forwarded: [Forwarded] = []
    /// When the current batch of datagrams was received.
    private var batch: ContinuousClock.Instant?

    /// Serves until the socket is shut down.
    ///
    /// - Returns: A future that completes when the socket is closed.
    static func start(
        _ socket: DatagramSocket,
        _ rules: QueryRules,
        _ driver: NIOLoopBoundBox<NameserverDriver>
    ) -> EventLoopFuture<Void> {
        let thread = NIOThreadPool(numberOfThreads: 1)
        thread.start()
        return thread.runIfActive(eventLoop: driver.eventLoop) {
            let server = DatagramServer(socket, rules, driver)
            socket.serve(server.respond, then: server.forward)
        }.always { _ in thread.shutdownGracefully { _ in } }
    }

    private init(_ socket: DatagramSocket, _ rules: QueryRules, _ driver: NIOLoopBoundBox<NameserverDriver>) {
        (self.socket, self.rules, self.driver) = (socket, rules, driver)
    }

    private func respond(_ bytes: [UInt8], _ peer: DatagramSocket.Peer, _ now: ContinuousClock.Instant) -> [UInt8]? {
        if exchange(&batch, with: now) != now { rules.sources.log?.catchUp() }
        let version = rules.sources.zone.version
        if let known = recent.response(to: bytes, from: peer.address, version: version, now: now) { return known }
        let client = rules.client(at: peer.address)
        let decision = rules.decide(bytes, client, overStream: false)
        switch decision {
        case .drop: return nil
        case .respond(let response):
            if !client.isStranger, case let answers = Self.answerCount(response), answers <= 1 {
                // Only single-record answers are stable: several records rotate, and a negative answer can depend on
                // the host's settings.
                recent.store(
                    response,
                    to: bytes,
                    from: peer.address,
                    version: version,
                    isOfZone: answers == 1,
                    now: now
                )
            }
            return response
        case .forward, .follow, .search:
            forwarded.append(Forwarded(bytes: bytes, decision: decision, peer: peer, version: version))
            return nil
        }
    }

    /// Hands the queued queries to the driver. Waits for the handover, but not for upstream servers, so that a flood
    /// backs up in the socket.
    private func forward() {
        guard !forwarded.isEmpty else { return }
        defer { forwarded = [] }
        let cached = try? driver.eventLoop.submit { [forwarded, socket, driver] in
            forwarded.map { query in
                var cached: [UInt8]?
                driver.value.perform(query.decision, for: query.peer.address, overStream: false) { response in
                    cached = response
                    socket.send(response, to: query.peer)
                }
                // A later response comes from an upstream server, and ``ForwardCache`` handles its caching.
                return cached
            }
        }.wait()
        for case (let query, let response?) in zip(forwarded, cached ?? []) {
            recent.store(response, to: query.bytes, from: query.peer.address, version: query.version, now: .now)
        }
    }

    private static func answerCount(_ response: [UInt8]) -> Int {
        response.count > DNSHeader.byteCount ? Int(response[6]) << 8 | Int(response[7]) : 0
    }
}
