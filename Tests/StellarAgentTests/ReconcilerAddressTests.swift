import StellarCore
import StellarPlanning
import StellarTestKit
import Synchronization
import Testing

@testable import DaemonFakes
@testable import StellarAgent
@testable import StellarDaemon
@testable import StellarSimulator
@testable import StellarState

/// Tests container addresses when an earlier spec or an older disk has left stale state.
@Suite(.timeLimit(.minutes(10)))
struct ReconcilerAddressTests {
    /// An app whose service has no network.
    private let app: App = {
        var service = Service.sample("web")
        service.network = false
        return .sample("demo", [service])
    }()

    @Test func disablingNetworkReleasesTheAddress() async throws {
        try await FakeNode.with { node in
            try await node.run { daemon in
                var service = Service.sample("web")
                try await daemon.apps.create(.sample("demo", [service])) { _ in }
                await expectEqual(daemon.addresses.ids(node: FakeNode.id), ["demo.web.0"])
                service.network = false
                try await daemon.apps.create(.sample("demo", [service])) { _ in }
                #expect(node.host.running == ["demo.web.0"])
                await expectEmpty(daemon.addresses.ids(node: FakeNode.id))
            }
        }
    }

    @Test func sidecarIsReplacedOnlyWithItsOwner() async throws {
        var sidecar = Service.sample("proxy")
        sidecar.networkMode = .service("web")
        let app = App.sample("demo", [sidecar, .sample("web")])
        try await FakeNode.with { node in
            try await node.run { daemon in
                try await daemon.apps.create(app) { _ in }
                await expectEqual(daemon.addresses.ids(node: FakeNode.id), ["demo.web.0"])
            }
            let pid = try #require(node.host.pid("demo.proxy.0"))
            try await node.run { daemon in _ = try await daemon.apps.create(app) { _ in } }
            #expect(node.host.pid("demo.proxy.0") == pid)
            node.host.state.withLock { $0.containers["demo.web.0"] = nil }
            try await node.run { daemon in _ = try await daemon.apps.create(app) { _ in } }
            let containers = node.host.containers
            #expect(node.host.running == ["demo.proxy.0", "demo.web.0"])
            #expect(containers["demo.proxy.0"]?.networkOwner == containers["demo.web.0"]?.instance)
        }
    }

    /// An older disk can have an address from an earlier spec, while the container already runs the newer spec.
    @Test func anAdoptedContainerWithoutTheNetworkHasNoAddress() async throws {
        try await FakeNode.with { node in
            try await node.run { daemon in
                try await daemon.apps.create(app) { _ in }
                _ = try await daemon.addresses.allocate(["demo.web.0"], node: FakeNode.id)
            }
            let pid = node.host.pid("demo.web.0")
            try await node.run { daemon in
                try await daemon.apps.create(app) { _ in }
                await expectEmpty(daemon.addresses.ids(node: FakeNode.id))
            }
            #expect(node.host.pid("demo.web.0") == pid && pid != nil)
        }
    }

    /// The daemon crashed between removing a container and removing its namespace, and the journal has no record of it.
    @Test func leftoverNamespaceDoesNotConnectServiceWithoutNetwork() async throws {
        try await FakeNode.with { node in
            try await node.run { daemon in
                try await daemon.apps.create(app) { _ in }
                let addresses = try await daemon.addresses.allocate(["demo.web.0"], node: FakeNode.id)
                node.host.state.withLock { state in
                    state.containers = [:]
                    state.attached = addresses
                }
            }
            try await node.run { daemon in
                try await daemon.apps.create(app) { _ in }
                await expectEmpty(daemon.addresses.ids(node: FakeNode.id))
            }
            #expect(node.host.running == ["demo.web.0"] && !node.host.things.contains("attached demo.web.0"))
        }
    }

    /// The disk is an older copy on which two containers' addresses are swapped. One of the first steps fails.
    @Test(arguments: 3...4)
    func containerAddressIsReadFromTheHost(failingStep: Int) async throws {
        try await FakeNode.with { node in
            let (app, ids) = (App.sample("demo", [.sample("web", replicas: 2)]), ["demo.web.0", "demo.web.1"])
            try await node.run { daemon in
                try await daemon.apps.create(app) { _ in }
                let known = try await daemon.addresses.allocate(ids, node: FakeNode.id)
                node.host.state.withLock {
                    $0.attached[ids[0]] = known[ids[1]]
                    $0.attached[ids[1]] = known[ids[0]]
                }
            }
            node.host.setFault(.before(failingStep))
            try await node.run { daemon in
                try await daemon.reconciler.recover()
                let (actual, steps) = node.host.state.withLock { ($0.attached.compactMapValues { $0 }, $0.log) }
                #expect(steps[failingStep] == .address)
                for id in ids { await expectEqual(daemon.addresses.address(of: id, node: FakeNode.id), actual[id]) }
            }
        }
    }
}
