import StellarAPI
import StellarRPC
import Testing

struct BulkMethodsTests {
    @Test func transfersAreBulkCalls() {
        typealias Methods = StellarMethods
        let transfers = [
            Methods.Images.push, Methods.Replicas.exec, Methods.Replicas.forward, Methods.Volumes.backup,
            Methods.Volumes.restore, Methods.Volumes.seed, Methods.Volumes.ingest, Methods.PeerImages.read,
            Methods.PeerImages.rsync, Methods.PeerVolumes.receive,
        ]
        #expect(MethodRule.bulkMethods.isSuperset(of: transfers))
    }

    @Test func everyBulkCallNeedsALogin() {
        #expect(MethodRule.bulkMethods.allSatisfy { MethodAccess.needed(for: $0) != .everyone })
    }
}
