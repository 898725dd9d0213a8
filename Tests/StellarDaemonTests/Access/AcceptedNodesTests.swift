import StellarAPI
import Synchronization
import Testing

@testable import StellarDaemon

@Suite struct AcceptedNodesTests {
    private final class Store: Sendable {
        let revision = Atomic(1)

        func change() { revision.add(1, ordering: .relaxed) }
    }

    private let store = Store()
    private let accepted: AcceptedNodes

    init() { accepted = AcceptedNodes { [store] in store.revision.load(ordering: .relaxed) } }

    @Test func aNodeIsKnownUntilTheStoreChanges() {
        #expect(accepted.role(of: "a") { .node } == .node)
        #expect(accepted.role(of: "a") { nil } == .node)
        #expect(accepted.role(of: "b") { nil } == nil)
        store.change()
        #expect(accepted.role(of: "a") { nil } == nil)
    }

    /// It can expire while the store stays the same.
    @Test func aLoginIsCheckedEachTime() {
        #expect(accepted.role(of: "a") { .admin } == .admin)
        #expect(accepted.role(of: "a") { nil } == nil)
    }

    @Test func aRevocationDuringTheCheckCountsForTheNextCall() {
        let first = accepted.role(of: "a") {
            store.change()
            #expect(accepted.role(of: "b") { .node } == .node)
            return .node
        }
        #expect(first == .node)
        #expect(accepted.role(of: "a") { nil } == nil)
    }

    @Test func furtherCertificatesAreNotKept() {
        for number in 0...AcceptedNodes.capacity { #expect(accepted.role(of: "\(number)") { .node } == .node) }
        #expect(accepted.role(of: "0") { nil } == .node)
        #expect(accepted.role(of: "\(AcceptedNodes.capacity)") { nil } == nil)
    }
}
