import StellarCore
import Testing

@testable import StellarNet

/// Tests that a container resolves only the services on its networks.
struct NetworkNameTests {
    private var zone = Zone(subnets: [IPv4Subnet("172.16.0.0/22")].compactMap(\.self))
    private let topology: NetworkTopology

    private static func app(_ name: String, _ services: KeyValuePairs<String, String>) throws -> App {
        let list = services.map { #"{"name": "\#($0)", "image": "x", "networks": [\#($1)]}"# }.joined(separator: ",")
        return try AppFile.parse(#"{"name": "\#(name)", "services": [\#(list)]}"#)
    }

    /// The services get the addresses 172.16.0.2, 172.16.0.3 and so on.
    init() throws {
        let edge = #"{"name": "edge", "external": true, "aliases": ["bank.db.stellar", "any"]}"#
        let back = #"{"name": "back", "internal": true, "aliases": ["private"]}"#
        let apps = [
            try Self.app("bank", ["db": #""back""#, "api": "\(back), \(edge)"]),
            try Self.app("blog", ["web": edge, "api": #""own""#]),
            try Self.app("one", ["redis": ""]),
            try Self.app("two", ["worker": ""]),
            try Self.app("shop", ["api": edge]),
        ]
        topology = NetworkTopology(revisions: apps.map { [$0] })
        for (app, services) in topology.apps { zone.names.set(services, of: app) }
        let node = IPv4Address(192, 168, 0, 7)
        zone.setProxiedHosts(["shop.org": .init(address: node), "blog.org": .init(address: node, app: "blog")])
        let ids = apps.flatMap { app in app.services.map { ContainerID(app: app.name, service: $0.name, replica: 0) } }
        for (id, host) in zip(ids, 2...) {
            let records = [id.dnsName, id.serviceDNSName].map { Record(type: .a, name: $0, value: "172.16.0.\(host)") }
            zone.set(records, of: .replica(id, node: "n"))
        }
    }

    @Test(arguments: [
        ("bank.api", "db", "2"), ("bank.db", "private", "3"), ("bank.api", "web", "4"), ("bank.api", "tasks.web", "4"),
        ("bank.api", "web.0", "4"), ("blog.web", "api", "3 8"), ("shop.api", "api", "8"), ("blog.web", "any", "4"),
        ("blog.web", "db", "upstream"), ("blog.web", "private", "upstream"), ("blog.api", "web", "upstream"),
        ("two.worker", "one.redis.stellar", "6"), ("two.worker", "redis", "upstream"),
        ("two.worker", "bank.db.stellar", "NXDOMAIN"), ("two.worker", "bank.db.0.stellar", "NXDOMAIN"),
        ("two.worker", "tasks.bank.db.stellar", "NXDOMAIN"), ("two.worker", "db.stellar", "NXDOMAIN"),
        ("two.worker", "2.0.16.172.in-addr.arpa", "NXDOMAIN"),
        ("bank.api", "db.bank_back", "2"), ("bank.api", "web.edge", "4"), ("bank.db", "private.bank_back", "3"),
        ("bank.api", "db.edge", "upstream"), ("blog.web", "db.bank_back", "upstream"),
        ("bank.api", "bank-db-1", "2"), ("bank.api", "blog_web_1.edge", "4"), ("bank.api", "bank-db-2", "upstream"),
        ("blog.web", "bank-db-1", "upstream"), ("bank.db", "bank", "127.0.0.1"), ("blog.web", "bank", "upstream"),
        ("bank.api", "Shop.org", "192.168.0.7"), ("bank.api", "mail.shop.org", "upstream"),
        ("bank.db", "shop.org", "SERVFAIL"),
        ("blog.web", "blog.org", "192.168.0.7"), ("bank.api", "blog.org", "upstream"),
        ("bank.db", "example.com", "SERVFAIL"), ("bank.db", "web", "NXDOMAIN"), ("bank.api", "example.com", "upstream"),
    ])
    func lookup(from service: String, name: String, gives expected: String) throws {
        let id = try #require(ContainerID("\(service).0"))
        let container = ZoneClient(app: id.app, access: try #require(topology.apps[id.app]?[id.service]).access)
        let decision = NameserverMachine.decide(
            try queryBytes(name),
            zone: zone,
            client: .init(container: container),
            overStream: false
        )
        guard case .respond(let bytes) = decision else { return #expect(expected == "upstream") }
        let answer = NameserverAnswer(try DNSMessage(bytes), explanation: "")
        let hosts = answer.records.map { String($0.value.trimmingPrefix("172.16.0.")) }.sorted()
        #expect((hosts.isEmpty ? answer.code : hosts.joined(separator: " ")) == expected)
    }

    @Test func onlyAddressQueriesForProxiedHostsAreAnswered() throws {
        let client = NameserverMachine.Client(container: zone.names.client(in: "one"))
        for type in [DNSType.a, .aaaa, .mx, .txt, .soa] {
            let decision = NameserverMachine.decide(
                try queryBytes("shop.org", type),
                zone: zone,
                client: client,
                overStream: false
            )
            let isAnswered = if case .respond = decision { true } else { false }
            let isAddress = type == .a || type == .aaaa
            #expect(isAnswered == isAddress)
        }
    }

    /// After a rolling update, two replicas have the numbers 1 and 2.
    @Test func containerNamesSurviveRenumbering() throws {
        var app = try Self.app("shop", ["web": #""a""#])
        app.services[0].replicas = 2
        var zone = Zone()
        zone.names.set(NetworkTopology(revisions: [[app]]).apps["shop"] ?? [:], of: "shop")
        for number in 1...2 {
            let id = ContainerID(app: "shop", service: "web", replica: number)
            let records = [id.dnsName, id.serviceDNSName].map { Record(type: .a, name: $0, value: "10.0.0.\(number)") }
            zone.set(records, of: .replica(id, node: "n"))
        }
        for (name, full) in ["shop-web-1": "shop.web.2.stellar", "shop-web-2": "shop.web.1.stellar"] {
            let asked = try #require(DNSName(name))
            #expect(zone.services(named: asked, for: zone.names.client(in: "shop")).first == DNSName(full))
        }
    }

    @Test func guestCannotMakeNetworkInternal() throws {
        let bank = try Self.app("bank", ["web": #""default""#])
        let guest = try Self.app("blog", ["web": #"{"name": "bank_default", "external": true, "internal": true}"#])
        #expect(NetworkTopology(revisions: [[bank], [guest]]).internalNetworks == [])
    }

    @Test func rolloutJoinsOldAndNewNetworks() throws {
        let old = try Self.app("shop", ["web": #"{"name": "a", "internal": true}"#, "db": #""a""#])
        let new = try Self.app("shop", ["www": #""a", "b""#, "db": #""b""#])
        let rollout = NetworkTopology(revisions: [[new, old]])
        #expect(rollout.clients(of: "db", in: "shop") == ["shop.web", "shop.www"])
        #expect(rollout.internalNetworks == [])
    }
}
