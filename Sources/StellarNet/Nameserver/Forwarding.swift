/// A state machine that forwards one query to the upstream servers.
///
/// ## Design
/// Each event returns one effect. The driver performs it and reports the result as the next event. The query is sent
/// over UDP, and again over TCP if the response is truncated. If a server times out, is unreachable, fails or refuses,
/// the next server is tried. Forwarding always terminates, with SERVFAIL if there is no better outcome.
///
/// Every query tries the servers in the same order, as the host's resolver does. Nothing is concluded from a failure,
/// because a server that works also stays silent about a name whose own servers are down.
struct Forwarding {
    /// As in resolv.conf(5).
    static let maximumServers = 3
    /// How long each server has. The next one can then still answer within a client's usual five seconds.
    static let timeoutMilliseconds: Int64 = 4000
    /// How often a datagram is repeated meanwhile, in case it was lost.
    static let resendMilliseconds: Int64 = 1500

    enum Transport: Hashable, Sendable {
        case datagram
        case stream
    }

    enum Effect: Hashable, Sendable {
        case send(DNSUpstream, Transport, [UInt8])
        case finish(Outcome)
    }

    /// The result to give to waiting clients.
    enum Outcome: Hashable, Sendable {
        /// A server's complete response. Its first question matches the query and is uncompressed.
        case response([UInt8])
        /// The response was truncated, and the retry over TCP failed.
        case truncated
        case failure(DNSResponseCode)
    }

    private let query: UpstreamQuery
    private let servers: [DNSUpstream]

    private var attempt = 0
    private var transport = Transport.datagram
    /// The id of the query that was sent last.
    private var id: UInt16 = 0
    /// The outcome to use if the remaining attempts fail.
    private var fallback = Outcome.failure(.serverFailure)

    /// - Parameter servers: The servers to try, in order.
    init(_ query: UpstreamQuery, servers: [DNSUpstream]) {
        self.query = query
        self.servers = servers
    }

    /// Sends the first query. Query IDs are random, so that they cannot be guessed (RFC 5452).
    mutating func start(using generator: inout some RandomNumberGenerator) -> Effect {
        send(using: &generator)
    }

    /// The server did not respond in time, or could not be reached.
    mutating func failed(using generator: inout some RandomNumberGenerator) -> Effect {
        // The truncated response is better than none.
        transport == .stream ? .finish(fallback) : next(using: &generator)
    }

    /// Handles a message from the server. Returns nil if it does not match the query because it is forged or late.
    mutating func received(_ bytes: [UInt8], using generator: inout some RandomNumberGenerator) -> Effect? {
        var reader = DNSReader(bytes)
        guard let header = try? DNSHeader(&reader), header.isResponse, header.id == id, header.opcode == 0 else {
            return nil
        }
        // A server that cannot decode the query may leave the question out.
        let isFailure = header.code != .noError && header.code != .noSuchName
        if header.questionCount == 0, isFailure {
            fallback = .failure(header.code)
            return next(using: &generator)
        }
        guard header.questionCount == 1, let echoed = try? DNSQuestion(&reader), query.matches(echoed),
            reader.position == DNSHeader.byteCount + query.questionByteCount
        else { return nil }
        if header.isTruncated, transport == .datagram {
            fallback = .truncated
            transport = .stream
            return send(using: &generator)
        }
        guard isFailure else { return .finish(.response(bytes)) }
        fallback = .response(bytes)
        return next(using: &generator)
    }

    private mutating func next(using generator: inout some RandomNumberGenerator) -> Effect {
        attempt += 1
        transport = .datagram
        return send(using: &generator)
    }

    private mutating func send(using generator: inout some RandomNumberGenerator) -> Effect {
        guard attempt < min(Self.maximumServers, servers.count) else { return .finish(fallback) }
        id = UInt16.random(in: 0...UInt16.max, using: &generator)
        return .send(servers[attempt], transport, query.message(id: id))
    }
}
