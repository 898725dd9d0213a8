import StellarCore

@testable import StellarNet

extension Zone {
    /// Creates a zone with these user-created records, using one source per name.
    init(_ records: [Record], services: [String: [String]] = [:], subnets: [IPv4Subnet] = []) {
        self.init(subnets: subnets)
        for (name, records) in Dictionary(grouping: records, by: \.name) { set(records, of: .name(name)) }
        for (app, names) in services { setServices(names, of: app) }
    }
}

extension NameserverSources {
    /// - Parameter upstreams: none means that nothing is forwarded.
    init(_ records: [Record] = [], upstreams: [DNSUpstream] = [], domains: [String] = []) {
        let host = HostResolution(servers: upstreams, domains: domains)
        let zone = LiveZone(Zone(records))
        zone.apply(.clients([IPv4Address(127, 0, 0, 1): ZoneClient(app: "shop", access: .host)]))
        self.init(zone: zone) { host }
    }
}
