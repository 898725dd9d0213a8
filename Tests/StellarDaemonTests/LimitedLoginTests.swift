import Glibc
import StellarAPI
import StellarRPC
import StellarRPCProtobuf
import StellarSystem
import StellarTestKit
import SwiftProtobuf
import Testing

@testable import StellarDaemon

struct LimitedLoginTests {
    private struct AnyRole: RPCAuthorizer {
        func authorize(_ caller: Caller, calling method: RPCMethod) {}
    }

    private let caller = Caller.bearer(.init(client: "", server: ""), identity: "stellar://c/deploy/ci/shop")

    @Test(arguments: ["shop", "bank"])
    func refusedRequestDoesNotUseDiskReserve(app: String) async throws {
        try await TemporaryDirectory.with { directory in
            let reserve = DiskReserve(in: directory, size: 4096)
            let method = StellarMethods.Application.delete
            let handler = RPCMethodHandler.unary(method) { (_: ApplicationDeleteRequest, _) in Google_Protobuf_Empty() }
            let service = RPCService(name: method.service, methods: [handler]).freeingSpace(with: reserve)
            let dispatcher = RPCDispatcher(services: [service], authorizer: AnyRole(), requestCheck: RequestCheck())
            let request = ApplicationDeleteRequest.with { $0.name = app }
            try? await dispatcher.call(method, message: request, as: caller) { (_: Google_Protobuf_Empty) in }
            // Each use of the reserve ends by filling its file.
            #expect((access(reserve.path, F_OK) == 0) == (app == "shop"))
        }
    }

    @Test func healthAndAlertsQuoteNoOtherApp() {
        var health = ClusterHealthResponse()
        health.problems = ["bank"]
        health.nodes = [.with { $0.health.warnings = ["bank"] }]
        let visible = caller.visiblePart(of: health)
        #expect(visible.problems.count == 1 && !visible.textFormatString().contains("bank"))
        var alerts = MonitorAlertsResponse()
        alerts.alerts = ["shop", "bank", ""].map { app in .with { $0.app = app } }
        #expect(caller.visiblePart(of: alerts).alerts.map(\.app) == ["shop"])
    }
}
