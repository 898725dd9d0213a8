import FoundationEssentials
import Logging
import StellarCore
import StellarRPC
import StellarRuntime
import StellarTestKit
import Testing

@testable import StellarAgent
@testable import StellarDaemon
@testable import StellarHost

/// Tests network health checks against real servers.
@Suite(.requires(.busybox), .timeLimit(.minutes(10))) struct HostProbesTests {
    private func finding(_ probe: HealthCheck.Probe, timeout: Duration = .seconds(20)) async -> ProbeResult {
        let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
        let probes = HostProbes(runtime: ContainerRuntime(address: "/nowhere", namespace: "test", logger: logger))
        return await probes.run(
            HealthCheck(probe: probe, timeout: timeout),
            ContainerID(app: "demo", service: "web", replica: 0),
            at: IPv4Address(127, 0, 0, 1)
        )
    }

    @Test func tcpAndHTTPChecksEvaluateResponses() async throws {
        try await TemporaryDirectory.with { folder in
            let port = try LoopbackPort.free()
            try TemporaryDirectory.write("all is well\n".utf8, to: "\(folder)/index.html")
            let arguments = ["httpd", "-f", "-p", "127.0.0.1:\(port)", "-h", folder]
            let server = try BackgroundProcess("busybox", arguments, log: "\(folder)/log")
            defer { server.kill() }
            try await eventually("the server listens") { await finding(.tcp(port: port)) == .healthy }
            await expectEqual(finding(.http(port: port, path: "/")), .healthy)
            await expectEqual(finding(.http(.init(port: port, body: "is well"))), .healthy)
            await expectEqual(
                finding(.http(.init(port: port, path: "/x", headers: ["host": "a.org"], status: 404...404))),
                .healthy
            )
            let missing = await finding(.http(port: port, path: "/x"))
            #expect(missing == .unhealthy("GET /x on port \(port): status 404"))
            let other = await finding(.http(.init(port: port, body: "ill")))
            #expect(other == .unhealthy("GET / on port \(port): the response does not contain the expected text"))
        }
    }

    @Test func checksFailIfNothingIsListening() async throws {
        let port = try LoopbackPort.free()
        await expectEqual(finding(.tcp(port: port)), .unhealthy("cannot connect to port \(port)"))
        await expectEqual(finding(.http(port: port, path: "/")), .unhealthy("GET / on port \(port): cannot connect"))
        guard case .unhealthy = await finding(.grpc(port: port, service: ""), timeout: .seconds(1)) else {
            Issue.record("a gRPC server that is not there is healthy")
            return
        }
        await expectEqual(finding(.exec(command: ["true"])), .unknown)
    }

    @Test func grpcCheckReportsServiceStatus() async throws {
        let health = RPCHealth()
        health.set(.notServing, for: "shop.Cart")
        let server = RPCServer(services: [health.service])
        guard case .tcp(_, let number) = try await server.bind(.tcp(host: "127.0.0.1", port: 0)) else { return }
        let port = UInt16(number)
        await expectEqual(finding(.grpc(port: port, service: "")), .healthy)
        let words = "gRPC health check of shop.Cart on port \(port): notServing"
        await expectEqual(finding(.grpc(port: port, service: "shop.Cart")), .unhealthy(words))
        // It accepts connections, and never answers in HTTP/1.
        guard case .unhealthy = await finding(.http(port: port, path: "/"), timeout: .seconds(1)) else {
            Issue.record("a server without HTTP/1 is healthy")
            return
        }
        await server.shutdown(grace: .zero)
    }
}
