import NIOCore
import StellarCore

/// Performs the I/O for ``NameserverMachine`` and ``Forwarding``, on one event loop.
///
/// Identical upstream queries share one exchange. This prevents birthday attacks (RFC 5452, section 5). It also breaks
/// forwarding loops, because a query that comes back from an upstream server joins its own pending exchange.
final class NameserverDriver {
    /// The maximum number of queries that wait for upstream servers. Each uses a socket and a few kilobytes. A client
    /// over its share gets SERVFAIL immediately.
    static let maximumWaiting = 2048

    private let rules: QueryRules
    private let eventLoop: any EventLoop
    private var pending: [UpstreamQuery: PendingQuery] = [:]
    private var waiting: ClientQuota
    private var cache = ForwardCache()
    private var generator = SystemRandomNumberGenerator()

    /// One outstanding query, and the clients that wait for it.
    private final class PendingQuery {
        var forwarding: Forwarding
        var clients: [(address: IPv4Address?, finish: (Forwarding.Outcome) -> Void)] = []

        init(_ forwarding: Forwarding) {
            self.forwarding = forwarding
        }
    }

    init(
        configuration: NameserverConfiguration,
        sources: NameserverSources,
        eventLoop: any EventLoop,
        maximumWaiting: Int = maximumWaiting
    ) {
        rules = QueryRules(configuration, sources)
        self.eventLoop = eventLoop
        waiting = ClientQuota(limit: maximumWaiting)
    }

    /// Resolves a query and calls `reply`, now or later. Never calls it if the bytes are not a query.
    func resolve(_ bytes: [UInt8], from address: SocketAddress?, overStream: Bool, reply: @escaping ([UInt8]) -> Void) {
        rules.sources.log?.catchUp()
        let client = rules.client(at: address.flatMap { IPv4Address($0) })
        let decision = rules.decide(bytes, client, overStream: overStream)
        perform(decision, for: client.address, overStream: overStream, reply)
    }

    /// Resolves a name as a container of `app` would, or as the host would if `app` is nil.
    func ask(_ name: DNSName, _ type: DNSType, app: String?, reply: @escaping (NameserverAnswer?) -> Void) {
        var writer = DNSWriter()
        for field in [0, DNSHeader.recursionDesired, 1, 0, 0, 0] { writer.append(field) }
        writer.append(name.wire)
        writer.append(type.rawValue)
        writer.append(DNSQuestion.internet)
        let container = app.map { app in rules.sources.zone.read { $0.names.client(in: app) } }
        let client = NameserverMachine.Client(address: rules.configuration.address, container: container)
        let decision = rules.decide(writer.bytes, client, overStream: true)
        let host = rules.sources.host()
        let explanation = rules.sources.zone.read { zone in
            let own = rules.authority.own(name.lowercased) ?? name
            return NameserverExplanation.text(own, decision, zone: zone, client: container, host: host)
        }
        perform(decision, for: nil, overStream: true) { response in
            reply((try? DNSMessage(response)).map { NameserverAnswer($0, explanation: explanation) })
        }
    }

    func perform(
        _ decision: NameserverMachine.Decision,
        for address: IPv4Address?,
        overStream: Bool,
        _ reply: @escaping ([UInt8]) -> Void
    ) {
        switch decision {
        case .drop:
            return
        case .respond(let response):
            reply(response)
        case .forward(let query):
            let client = ForwardedClient(query: query, overStream: overStream)
            forward(UpstreamQuery(query), for: address) { reply(client.response($0)) }
        case .follow(let query, let aliases, let target):
            let client = ForwardedClient(query: query, overStream: overStream, aliases: aliases)
            forward(UpstreamQuery(query, target: target), for: address) { reply(client.response($0)) }
        case .search(let query):
            let name = query.question.name.lowercased
            // Skip search domains inside the cluster's domain, whose names must never be forwarded.
            let own = rules.sources.zone.resolution(of: address)?.domains ?? []
            let resolution = own.isEmpty ? rules.sources.host() : HostResolution(servers: [], domains: own)
            let domains = resolution.search.filter {
                !$0.isWithin(Zone.domain) && rules.authority.own($0) == nil
            }
            let names = domains.compactMap(name.followed)
            search(query, names[...], for: address, overStream: overStream, reply: reply)
        }
    }

    /// Tries the names in order and answers with a CNAME to the first one that exists.
    private func search(
        _ query: DNSQuery,
        _ names: ArraySlice<DNSName>,
        for address: IPv4Address?,
        overStream: Bool,
        reply: @escaping ([UInt8]) -> Void
    ) {
        guard let name = names.first else {
            // No alias: the name itself does not exist.
            return reply(ForwardedClient(query: query, overStream: overStream).response(.failure(.noSuchName)))
        }
        let alias = NameserverMachine.Alias(owner: nil, data: DNSRecordData(.cname, name.wire))
        let client = ForwardedClient(query: query, overStream: overStream, aliases: [alias])
        forward(UpstreamQuery(query, target: name), for: address) { [self] outcome in
            guard outcome.code == .noSuchName else { return reply(client.response(outcome)) }
            search(query, names.dropFirst(), for: address, overStream: overStream, reply: reply)
        }
    }

    private func forward(
        _ query: UpstreamQuery,
        for address: IPv4Address?,
        _ finish: @escaping (Forwarding.Outcome) -> Void
    ) {
        var query = query
        if let own = rules.sources.zone.resolution(of: address), !own.servers.isEmpty {
            query.ownServers = own.servers.prefix(Forwarding.maximumServers).compactMap { DNSUpstream($0) }
            query.namespace = own.namespace
        }
        if let known = cache.response(for: query, now: .now) { return finish(.response(known)) }
        guard waiting.take(address) else { return finish(unanswered(query, .failure(.serverFailure))) }
        if let shared = pending[query] { return shared.clients.append((address, finish)) }
        let servers = query.ownServers.nonEmpty ?? rules.sources.host().servers
        let new = PendingQuery(Forwarding(query, servers: servers))
        new.clients.append((address, finish))
        pending[query] = new
        perform(new.forwarding.start(using: &generator), for: query, new)
    }

    /// Falls back to an expired cached response if no server responded.
    private func unanswered(_ query: UpstreamQuery, _ outcome: Forwarding.Outcome) -> Forwarding.Outcome {
        guard case .failure(.serverFailure) = outcome else { return outcome }
        return cache.response(for: query, now: .now, isStaleAllowed: true).map { .response($0) } ?? outcome
    }

    private func perform(_ effect: Forwarding.Effect, for query: UpstreamQuery, _ state: PendingQuery) {
        switch effect {
        case .finish(let outcome):
            pending[query] = nil
            for client in state.clients { waiting.giveBack(client.address) }
            if case .response(let bytes) = outcome { cache.store(bytes, for: query, now: .now) }
            let outcome = unanswered(query, outcome)
            for client in state.clients { client.finish(outcome) }
        case .send(let server, let transport, let bytes):
            var next: Forwarding.Effect?
            let exchange = UpstreamExchange.run(
                bytes,
                to: server,
                over: transport,
                from: query.namespace,
                on: eventLoop
            ) { [self] message in
                next = state.forwarding.received(message, using: &generator)
                return next != nil
            }
            exchange.assumeIsolated().whenComplete { [self] _ in
                perform(next ?? state.forwarding.failed(using: &generator), for: query, state)
            }
        }
    }
}

extension IPv4Address {
    /// Returns nil if the address is not IPv4.
    init?(_ address: SocketAddress) {
        guard address.protocol == .inet else { return nil }
        // Family and port, with two bytes each, come before it (`sockaddr_in`, ip(7)).
        let octets = address.withSockAddr { pointer, size in
            Array(UnsafeRawBufferPointer(start: pointer, count: size)[4..<8])
        }
        self.init(octets[0], octets[1], octets[2], octets[3])
    }
}

extension Forwarding.Outcome {
    /// nil for a truncated response.
    var code: DNSResponseCode? {
        switch self {
        case .response(let bytes): DNSResponseCode(rawValue: UInt16(bytes[3]) & DNSHeader.codeMask)
        case .failure(let code): code
        case .truncated: nil
        }
    }
}
