import StellarCore
import Testing

@testable import StellarNet

struct ClientQuotaTests {
    @Test func oneClientCannotExhaustQuota() {
        let (one, other) = (IPv4Address(172, 16, 0, 2), IPv4Address(172, 16, 0, 3))
        var shares = ClientQuota(limit: 5, ofOne: 2)
        #expect(shares.take(one) && shares.take(one) && !shares.take(one))
        #expect(shares.take(other) && shares.take(nil) && shares.take(nil) && !shares.take(other))
        shares.giveBack(one)
        #expect(shares.count == 4 && shares.take(one) && !shares.take(nil))
    }
}
