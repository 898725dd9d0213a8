import StellarCore
import Testing

@testable import StellarNet

struct ClientQuotaTests {
    @Test func oneClientGetsHalf() {
        var quota = ClientQuota(limit: 8)
        let client = IPv4Address(172, 16, 0, 2)
        #expect((0..<8).count { _ in quota.take(client) } == 4)
        quota.giveBack(client)
        #expect((0..<8).count { _ in quota.take(client) } == 1)
    }

    @Test func manyGreedyClientsLeaveRoomForAnother() {
        var quota = ClientQuota(limit: 2048)
        for _ in 0..<2048 { for number in UInt8(2)..<32 { _ = quota.take(IPv4Address(172, 16, 0, number)) } }
        #expect((0..<100).count { _ in quota.take(IPv4Address(172, 16, 0, 99)) } >= 30)
    }
}
