import StellarCore
import StellarPlanning
import StellarRPC
import StellarStore
import StellarTestKit
import StoreFakes
import Testing

@testable import StellarState

@Suite(.timeLimit(.minutes(10)))
struct NodeStateTests {
    private func with(_ body: (Database) async throws -> Void) async throws {
        try await TemporaryDirectory.with { path in
            let database = try await Database.open(path: path + "/test.db")
            try await body(database)
            await database.close()
        }
    }

    private func allocator(
        _ database: Database,
        _ subnet: String? = "172.16.0.0/22",
        node: String = "n"
    ) async throws -> IPAllocator {
        let addresses = IPAllocator(store: try await ReplicatedStore.alone(database, node: node), database: database)
        try await addresses.load()
        if let subnet { try await addresses.use(try IPv4Subnet.parse(subnet)) }
        return addresses
    }

    @Test func addressesSurviveAndStayWithTheirContainers() async throws {
        try await with { database in
            let first = try await allocator(database, node: "a.b")
            let given = try await first.allocate(["x.y.0", "b.x.y.0"], node: "a.b")
            // Node "a" with id "b.x.y.0" is not node "a.b" with id "x.y.0".
            let other = try await allocator(database, "172.16.4.0/22", node: "a")
            _ = try await other.allocate(["b.x.y.0"], node: "a")

            // Also before it has a subnet again.
            let second = try await allocator(database, nil, node: "a.b")
            await expectEqual(second.address(of: "x.y.0", node: "a.b"), given["x.y.0"])
            try await expectEqual(second.use(IPv4Subnet.parse("172.16.0.0/22")), false)
            await expectEqual(second.address(of: "x.y.0", node: "a.b"), given["x.y.0"])
            try await expectEqual(second.allocate(["x.y.0"], node: "a.b"), ["x.y.0": IPv4Address(172, 16, 0, 2)])
            try await second.release("x.y.0", node: "a.b")
            try await second.release("x.y.0", node: "a.b")
            await expectNil(second.address(of: "x.y.0", node: "a.b"))
            let third = try await allocator(database, "172.16.4.0/22", node: "a")
            await expectEqual(third.address(of: "b.x.y.0", node: "a")?.description, "172.16.4.2")
        }
    }

    @Test func existingAddressesAreKept() async throws {
        for subnet in ["172.16.0.0/22", nil] {
            try await with { database in
                let first = try await allocator(database, subnet)
                try await first.keep(IPv4Address(172, 16, 0, 7), of: "a", node: "n")
                // Another container has the address, it is another node's, or the container has one.
                try await first.keep(IPv4Address(172, 16, 0, 7), of: "b", node: "n")
                try await first.keep(IPv4Address(172, 16, 0, 8), of: "c", node: "other")
                try await first.keep(IPv4Address(172, 16, 0, 9), of: "a", node: "n")
                await expectEqual(first.ids(node: "n"), ["a"])
                let second = try await allocator(database)
                await expectEqual(second.address(of: "a", node: "n"), IPv4Address(172, 16, 0, 7))
                try await second.keep(IPv4Address(10, 0, 0, 1), of: "d", node: "n")
                await expectEqual(second.ids(node: "n"), ["a"])
            }
        }
    }

    @Test func subnetChangePermanentlyReplacesAddresses() async throws {
        try await with { database in
            let first = try await allocator(database)
            _ = try await first.allocate(["a", "b"], node: "n")
            #expect(try await first.use(try IPv4Subnet.parse("172.16.4.0/22")))
            await expectEmpty(first.ids(node: "n"))
            try await expectEqual(first.allocate(["b"], node: "n"), ["b": IPv4Address(172, 16, 4, 2)])
            let second = try await allocator(database, nil)
            await expectEqual(second.ids(node: "n"), ["b"])
        }
    }

    @Test func serviceAddressesSurviveARestartAndAreNotContainers() async throws {
        try await with { database in
            let first = try await allocator(database, "10.0.0.0/29")
            let addresses = try #require(await first.assign(services: ["a.x", "a.y", "a.z"]))
            #expect(addresses.keys.sorted() == ["a.x", "a.y"])
            await expectEmpty(first.ids(node: "n"))
            let second = try await allocator(database, "10.0.0.0/29")
            await expectEqual(second.assign(services: ["a.z", "a.y", "a.x"]), addresses)
            await expectEqual(second.assign(services: ["a.z", "a.y"])?["a.z"], addresses["a.x"])
        }
    }

    @Test func concurrentRequestsGetDifferentAddresses() async throws {
        try await with { database in
            let allocator = try await allocator(database)
            let addresses = try await withThrowingTaskGroup(of: [String: IPv4Address].self) { group in
                for number in 0..<50 { group.addTask { try await allocator.allocate(["c\(number)"], node: "n") } }
                return try await group.reduce(into: Set<IPv4Address>()) { $0.formUnion($1.values) }
            }
            #expect(addresses.count == 50)
        }
    }

    @Test func exhaustionAndUnknownNodeReturnCorrectErrorCodes() async throws {
        try await with { database in
            let addresses = try await allocator(database, "10.0.0.0/29")
            let full = await #expect(throws: StellarError.self) {
                try await addresses.allocate((0..<9).map { "c\($0)" }, node: "n")
            }
            #expect(full?.code == .resourceExhausted)
            await expectEmpty(addresses.ids(node: "n"))
            let unknown = await #expect(throws: StellarError.self) {
                try await addresses.allocate(["c"], node: "other")
            }
            #expect(unknown?.code == .failedPrecondition)
            let early = try await self.allocator(database, nil)
            let none = await #expect(throws: StellarError.self) { try await early.allocate(["c"], node: "n") }
            #expect(none?.code == .unavailable)
            await early.beforeAllocating { throw StellarError(.unavailable, "in dispute") }
            let disputed = await #expect(throws: StellarError.self) { try await early.allocate(["c"], node: "n") }
            #expect(disputed?.message == "in dispute")
            // A container without an address does not wait for one.
            try await expectEmpty(early.allocate([], node: "n"))
        }
    }

    @Test func userDNSRecordsAreStoredAndTakePrecedence() async throws {
        try await with { database in
            let options = Record.SRVOptions(service: "web", protocol: "tcp", port: 80)
            let made = [
                Record(type: .srv, name: "x.example", value: "y.example", options: options),
                Record(type: .a, name: "x.example", value: "10.0.0.1"),
            ]
            let store = try await ReplicatedStore.alone(database, node: "n")
            let first = ServiceDirectory(store: store)
            try await first.replace("X.Example", with: made)
            let second = ServiceDirectory(store: try await ReplicatedStore.alone(database, node: "n"))
            #expect(second.load().isEmpty)
            #expect(second.records(of: "x.EXAMPLE") == made)
            try await second.remove(.srv, name: "x.example")
            #expect(second.records(of: "x.example") == [made[1]])
            try await second.remove(nil, name: "x.example")
            try await second.remove(nil, name: "never.there")
            #expect(second.records().isEmpty)

            let id = ContainerID(app: "a", service: "s", replica: 0)
            second.set(id, on: "n", Replica(address: IPv4Address(172, 16, 0, 2)))
            #expect(second.records().map(\.name) == ["a.s.0.stellar", "a.s.0.stellar", "a.s.stellar"])
            let error = await #expect(throws: StellarError.self) {
                try await second.remove(nil, name: "a.s.stellar")
            }
            #expect(error?.code == .failedPrecondition)
        }
    }

    /// A node with a full disk cannot store the exit report.
    @Test func replicaServesAgainIfItsExitIsNeverReported() async throws {
        try await with { database in
            let directory = ServiceDirectory(store: try await ReplicatedStore.alone(database, node: "n"))
            let (id, now) = (ContainerID(app: "a", service: "s", replica: 0), ContinuousClock.now)
            directory.set(id, on: "other", Replica(address: IPv4Address(172, 16, 0, 2), pid: 7))
            directory.setEnding(id, on: "other", pid: 7, now: now)
            directory.restoreUnreported(now: now + ServiceDirectory.reportLimit - .seconds(1))
            #expect(directory.serving().isEmpty)
            directory.restoreUnreported(now: now + ServiceDirectory.reportLimit)
            #expect(directory.serving().count == 1)
        }
    }

    @Test func distantReplicaTakesOverWhenTheNearbyOneDrains() async throws {
        try await with { database in
            let directory = ServiceDirectory(store: try await ReplicatedStore.alone(database, node: "n"))
            let id = ContainerID(app: "a", service: "s", replica: 0)
            func chosen() -> [UInt32] { directory.serving()["a.s", default: []].nearest.map(\.pid).sorted() }
            directory.set(id, on: "near", Replica(address: IPv4Address(172, 16, 0, 2), pid: 1))
            directory.set(id, on: "far", Replica(address: IPv4Address(172, 16, 4, 2), pid: 2))
            directory.setDistance(NodeDistance(samples: [.milliseconds(1)]), of: "near")
            #expect(chosen() == [1, 2])
            directory.setDistance(NodeDistance(samples: Array(repeating: .milliseconds(300), count: 5)), of: "far")
            #expect(chosen() == [1])
            directory.setEnding(id, on: "near", pid: 1, now: .now)
            #expect(chosen() == [2])
        }
    }

    @Test func drainedReplicaStaysOutWhenOlderStatusesArriveLate() async throws {
        try await with { database in
            let directory = ServiceDirectory(store: try await ReplicatedStore.alone(database, node: "n"))
            let id = ContainerID(app: "a", service: "s", replica: 0)
            let address = IPv4Address(172, 16, 0, 2)
            directory.set(id, on: "other", Replica(address: address, pid: 7))
            directory.setEnding(id, on: "other", pid: 8, now: .now)
            directory.set(id, on: "other", nil)
            directory.set(id, on: "other", Replica(address: address, pid: 8))
            #expect(directory.serving().isEmpty)
            directory.set(id, on: "other", Replica(address: address, pid: 9))
            #expect(directory.serving().count == 1)
        }
    }

    @Test func removedServiceIsNoLongerDrained() async throws {
        try await with { database in
            let directory = ServiceDirectory(store: try await ReplicatedStore.alone(database, node: "n"))
            for (app, service) in [("a", "kept"), ("a", "gone"), ("ab", "other")] {
                directory.setDrained(ContainerID(app: app, service: service, replica: 0))
            }
            directory.setServices(["kept"], of: "a")
            #expect(directory.drained == ["a.kept", "ab.other"])
        }
    }

    @Test func replicaStatusKeepsItsStoredFormAndAnUnknownState() throws {
        let text = #"{"endpoints":[],"pid":0,"reason":"","restarts":0,"startedAt":0,"state":"running"}"#
        let status = ReplicaStatus(SlotStatus(state: .running), endpoints: [])
        #expect(String(decoding: status.encoded, as: UTF8.self) == text)
        #expect(ReplicaStatus(Array(text.utf8)) == status)
        let later = Array(text.replacing("running", with: "hibernating").utf8)
        let unknown = try #require(ReplicaStatus(later))
        #expect(unknown.state == .unknown("hibernating") && unknown.summary == "hibernating")
        #expect(unknown.encoded == later)
    }
}
