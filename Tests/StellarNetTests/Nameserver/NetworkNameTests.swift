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
