import StellarAPI
import Synchronization
import Testing

@testable import StellarDaemon
@testable import StellarPeers

@Suite struct AcceptedNodesTests {
    private final class Store: Sendable {
        let revision = Atomic(1)

        func change() { revision.add(1, ordering: .relaxed) }
    }

    private let store = Store()
    private let accepted: AcceptedNodes

    init() { accepted = AcceptedNodes { [store] in store.revision.load(ordering: .relaxed) } }

    @Test func cachesNodeCertificateUntilStoreChanges() {
        #expect(accepted.role(of: "a") { .node } == .node)
        #expect(accepted.role(of: "a") { nil } == .node)
        #expect(accepted.role(of: "b") { nil } == nil)
        store.change()
        #expect(accepted.role(of: "a") { nil } == nil)
    }

    /// A login can expire without any change to the store.
    @Test func doesNotCacheLoginCertificates() {
        #expect(accepted.role(of: "a") { .admin } == .admin)
        #expect(accepted.role(of: "a") { nil } == nil)
    }

    @Test func revocationDuringCheckAppliesToNextCall() {
        let first = accepted.role(of: "a") {
            store.change()
            #expect(accepted.role(of: "b") { .node } == .node)
            return .node
        }
        #expect(first == .node)
        #expect(accepted.role(of: "a") { nil } == nil)
    }

    @Test func cacheStopsGrowingAtCapacity() {
        for number in 0...AcceptedNodes.capacity { #expect(accepted.role(of: "\(number)") { .node } == .node) }
        #expect(accepted.role(of: "0") { nil } == .node)
        #expect(accepted.role(of: "\(AcceptedNodes.capacity)") { nil } == nil)
    }
}
