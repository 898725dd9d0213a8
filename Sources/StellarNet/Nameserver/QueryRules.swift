import StellarCore

/// A thread-safe wrapper that binds ``NameserverMachine`` to one nameserver's zone and settings.
struct QueryRules: Sendable {
    let configuration: NameserverConfiguration
    let sources: NameserverSources
    let authority: Authority

    init(_ configuration: NameserverConfiguration, _ sources: NameserverSources) {
        (self.configuration, self.sources) = (configuration, sources)
        authority = Authority(address: configuration.address, domain: DNSName(configuration.domain))
    }

    func client(at address: IPv4Address?) -> NameserverMachine.Client {
        let networks = configuration.clients
        let isServed =
            networks.isEmpty || address.map { address in networks.contains { $0.contains(address) } } ?? false
        return NameserverMachine.Client(
            address: address,
            isStranger: !isServed,
            container: address.flatMap(sources.zone.client(at:))
        )
    }

    func decide(_ bytes: [UInt8], _ client: NameserverMachine.Client, overStream: Bool) -> NameserverMachine.Decision {
        let decision = sources.zone.read { zone in
            NameserverMachine.decide(bytes, zone: zone, client: client, authority: authority, overStream: overStream)
        }
        if sources.isForwarding { return decision }
        switch decision {
        case .respond, .drop: return decision
        case .forward(let query), .search(let query):
            return .respond(DNSResponseBuilder(query, overStream: overStream).finished(.refused))
        case .follow(let query, let aliases, _):
            var builder = DNSResponseBuilder(query, overStream: overStream, isAuthoritative: true)
            for alias in aliases { builder.answer(alias.data, owner: alias.owner) }
            return .respond(builder.finished())
        }
    }
}
