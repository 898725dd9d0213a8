import Glibc
import StellarAPI
import StellarRPC
import StellarRPCProtobuf
import StellarSystem
import StellarTestKit
import SwiftProtobuf
import Synchronization
import Testing

@testable import StellarDaemon

struct LimitedLoginTests {
    private struct AnyRole: RPCAuthorizer {
        func authorize(_ caller: Caller, calling method: RPCMethod) {}
    }

    private let caller = Caller.bearer(.init(client: "", server: ""), identity: "stellar://c/deploy/ci/shop")

    @Test(.requires(.root)) func removalOnAFullDiskPausesNothingAndLeavesHalfOfTheReserve() async throws {
        try await TemporaryDirectory.with { directory in
            try await MemoryDisk.with(at: "\(directory)/disk", kibibytes: 8192) { disk in
                let reserve = DiskReserve(in: disk.path, size: 65_536) {
                    Issue.record("the containers were paused")
                    return nil
                }
                reserve.fill()
                try disk.fill()
                let method = StellarMethods.Application.delete
                let handler = RPCMethodHandler.unary(method) { (_: ApplicationDeleteRequest, _) in
                    // A container takes the released space.
                    try disk.fill()
                    return Google_Protobuf_Empty()
                }
                let guards = CallGuards(reserve: reserve, retirement: nil) { _ in }
                let service = guards.guarding(RPCService(name: method.service, methods: [handler]))
                let dispatcher = RPCDispatcher(services: [service], authorizer: AnyRole(), requestCheck: RequestCheck())
                let request = ApplicationDeleteRequest.with { $0.name = "shop" }
                for _ in 1...3 {
                    try await dispatcher.call(method, message: request, as: caller) { (_: Google_Protobuf_Empty) in }
                }
                var status = stat()
                stat(reserve.path, &status)
                #expect(status.st_size == 32_768)
            }
        }
    }

    /// What the caller gets if the method's handler returns `response`.
    private func visiblePart<Response: Message>(of response: Response, from method: RPCMethod) async throws -> Response?
    {
        let handler = RPCMethodHandler.unary(method) { (_: Google_Protobuf_Empty, _) -> Response in response }
        let service = RPCService(name: method.service, methods: [handler])
        let dispatcher = RPCDispatcher(services: [service], authorizer: AnyRole(), requestCheck: RequestCheck())
        let received = Mutex<Response?>(nil)
        try await dispatcher.call(method, message: Google_Protobuf_Empty(), as: caller) { (part: Response) in
            received.withLock { $0 = part }
        }
        return received.withLock { $0 }
    }

    @Test func diskUsageHasOnlyTotalsAndOwnApps() async throws {
        var health = ClusterHealthResponse()
        let kinds = ["volumes", "volume/bank.data", "volume/shop.data", "replica/bank.db.0", "replica/shop.web.0"]
        health.nodes = [.with { $0.health.diskUsage = kinds.map { kind in .with { $0.kind = kind } } }]
        let visible = try await visiblePart(of: health, from: StellarMethods.Cluster.health)
        #expect(
            visible?.nodes[0].health.diskUsage.map(\.kind) == ["volumes", "volume/shop.data", "replica/shop.web.0"]
        )
    }

    @Test func healthAndAlertsQuoteNoOtherApp() async throws {
        var health = ClusterHealthResponse()
        health.problems = ["bank"]
        health.nodes = [.with { $0.health.warnings = ["bank"] }]
        let part = try await visiblePart(of: health, from: StellarMethods.Cluster.health)
        let visible = try #require(part)
        #expect(visible.problems.count == 1 && !visible.textFormatString().contains("bank"))
        var alerts = MonitorAlertsResponse()
        alerts.alerts = ["shop", "bank", ""].map { app in .with { $0.app = app } }
        let own = try await visiblePart(of: alerts, from: StellarMethods.Monitor.alerts)
        #expect(own?.alerts.map(\.app) == ["shop"])
    }

    @Test func aResponseThatItsFilterDoesNotKnowIsWithheld() async {
        await #expect(throws: RPCError.self) {
            try await visiblePart(of: ApplicationListResponse(), from: StellarMethods.Monitor.alerts)
        }
    }
}
