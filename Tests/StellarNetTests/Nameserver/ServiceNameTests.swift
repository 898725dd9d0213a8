import Glibc
import StellarCore
import StellarTestKit
import Testing

@testable import StellarNet

struct ServiceNameTests {
    private static let service = "shop.web.stellar"

    private func replica(_ number: Int) -> ZoneChange {
        let record = Record(type: .a, name: Self.service, value: "172.16.0.\(number)")
        return .records([record], of: .replica(ContainerID(app: "shop", service: "web", replica: number), node: "n"))
    }

    /// The last bytes of the addresses of `name`; nil if the name does not exist.
    private func lookUp(_ name: String, in zone: LiveZone) throws -> [UInt8]? {
        let asked = try #require(DNSName(name))
        let full = asked.ofService(in: "shop") ?? asked
        return zone.read { zone in
            zone.exists(full) ? (zone.entries(full) ?? []).compactMap(\.data.bytes.last).sorted() : nil
        }
    }

    @Test func theServiceAddressHidesTheReplicasAndTasksListsThem() throws {
        let zone = LiveZone()
        zone.apply(.records([Record(type: .a, name: Self.service, value: "172.16.3.9")], of: .service(Self.service)))
        try expectEqual(lookUp("web", in: zone), [9])
        try expectEqual(lookUp("tasks.web", in: zone), [])
        for number in [2, 3] { zone.apply(replica(number)) }
        try expectEqual(lookUp(Self.service, in: zone), [9])
        for name in ["tasks.web", "tasks.shop.web.stellar"] { try expectEqual(lookUp(name, in: zone), [2, 3]) }
        for name in ["tasks.db", "tasks.shop.stellar"] { try expectNil(lookUp(name, in: zone)) }
        // A node that has no free address.
        zone.apply(.records([], of: .service(Self.service)))
        try expectEqual(lookUp("web", in: zone), [2, 3])
    }

    @Test func aReaderFollowsTheLogThroughRewritesAndANewWriter() async throws {
        try await TemporaryDirectory.with { directory in
            let path = "\(directory)/zone"
            let (writer, copy) = (LiveZone(), LiveZone())
            let reader = ZoneLogReader(path: path, zone: copy)
            func addresses() throws -> [UInt8]? {
                reader.catchUp()
                return try lookUp("web", in: copy)
            }
            writer.apply(replica(2))
            try expectNil(addresses())
            try writer.keepLog(at: path)
            try expectEqual(addresses(), [2])
            writer.apply(replica(3))
            writer.apply(.clients([IPv4Address(172, 16, 0, 3): ZoneClient(app: "shop", access: .host)]))
            try expectEqual(addresses(), [2, 3])
            #expect(copy.client(at: IPv4Address(172, 16, 0, 3))?.app == "shop")

            for round in 0..<20 {
                let text = String(repeating: "x", count: ZoneLogWriter.slack / 8) + "\(round)"
                writer.apply(.records([Record(type: .txt, name: "big.stellar", value: text)], of: .name("big")))
            }
            try expectOrder(FileSystem.read(path).utf8.count, <, 2 * ZoneLogWriter.slack)
            try expectEqual(addresses(), [2, 3])

            let (next, version) = (LiveZone(), copy.version)
            next.apply(replica(4))
            try next.keepLog(at: path)
            try expectEqual(addresses(), [4])
            #expect(copy.version > version)
            unlink(path)
            try expectEqual(addresses(), [4])
        }
    }

    @Test func servicesUseTheUpperHalfOfTheSubnetAndGetTheirAddressBack() throws {
        var pool = AddressPool(subnet: try #require(IPv4Subnet("172.16.0.0/28")))
        let first = pool.allocateForService("a")
        pool.release("a")
        #expect(pool.allocateForService("a") == first)
        let all = ["a", "b", "c", "d", "e", "f", "g"].compactMap { pool.allocateForService($0) }
        #expect(all.map { $0.octets[3] }.sorted() == Array(9...14))
        try expectEqual((0..<7).map { try pool.allocate("c\($0)").octets[3] }, Array(2...8))
        #expect(throws: AddressPoolError.self) { try pool.allocate("one more") }
    }
}
