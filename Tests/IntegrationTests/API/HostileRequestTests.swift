import FoundationEssentials
import NIOCore
import StellarAPI
import StellarRPC
import StellarRPCProtobuf
import StellarTestKit
import SwiftProtobuf
import Synchronization
import Testing

/// No request may crash the daemon or make it use excessive memory.
@Suite(.tags(.full), .requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(10)))
struct HostileRequestTests {
    private func with(_ body: (TestHost, RPCClient, ExtremeRequests) async throws -> Void) async throws {
        try await TestHost.with { host in
            let client = RPCClient(address: .unix(path: "\(host.stateDirectory)/stellar.sock"))
            let result: Result<Void, any Error>
            do { result = .success(try await body(host, client, try ExtremeRequests())) } catch {
                result = .failure(error)
            }
            await client.close()
            try result.get()
        }
    }

    private func call(_ client: RPCClient, _ method: RPCMethod, _ request: [UInt8]) async -> RPCCode {
        do {
            _ = try await client.unary(method, ByteBuffer(bytes: request), options: .init(timeout: .seconds(2)))
            return .ok
        } catch {
            return (error as? RPCError)?.code ?? .unknown
        }
    }

    @Test func extremeNumbersDoNotCrashDaemon() async throws {
        try await with { host, client, requests in
            let version = RPCMethod("stellar.services.version.v1.Version", "Version")
            var count = 0
            for method in requests.methods {
                let bodies = requests.extremes(method.request)
                await withTaskGroup { group in
                    for body in bodies { group.addTask { _ = await self.call(client, method.method, body) } }
                }
                count += bodies.count
                if method.method == StellarMethods.Access.changeAuthority {
                    // A rotation restarts the daemon.
                    try await eventually("the daemon has restarted") {
                        try String(contentsOfFile: host.log, encoding: .utf8).matches(of: /daemon serving/).count > 1
                    }
                    try await eventually("the daemon responds") { await call(client, version, []) == .ok }
                }
                try await requireEqual(call(client, version, []), .ok, "after \(method.method)")
            }
            #expect(count > 300)
        }
    }

    /// An untrusted request may use at most 50 MB.
    @Test func emptyMessageFloodUsesLittleMemory() async throws {
        try await with { host, client, requests in
            let daemon = try #require(host.daemon)
            for method in requests.methods {
                for flood in requests.floods(method.request, count: 1 << 20) {
                    // Resets VmHWM (proc(5), clear_refs).
                    try Data("5".utf8).write(to: URL(filePath: "/proc/\(daemon.pid)/clear_refs"))
                    let before = try daemon.kilobytes("VmHWM")
                    await expectEqual(call(client, method.method, flood), .invalidArgument, "\(method.method)")
                    try expectOrder(daemon.kilobytes("VmHWM") - before, <, 50_000, "\(method.method), in kilobytes")
                }
            }
        }
    }

    /// Unfinished requests fill the daemon's buffers. Memory use must stay close to the limit, and drop again
    /// afterwards.
    @Test func requestBuffersStayNearMemoryLimit() async throws {
        try await with { host, client, _ in
            let daemon = try #require(host.daemon)
            let before = try daemon.kilobytes("VmRSS")
            let method = StellarMethods.Application.create
            let request = ByteBuffer(repeating: 1, count: 1_000_000)
            let limit = RPCServerLimits().maxTotalBufferedBytes
            // Each client stays below the per-connection limit, but together they send twice the total limit.
            let (clients, calls) = (12, 50)
            #expect(clients * calls * request.readableBytes > 2 * limit)
            try await withThrowingTaskGroup(of: Void.self) { group in
                for _ in 0..<clients {
                    let hoarder = RPCClient(address: client.address)
                    for _ in 0..<calls {
                        group.addTask {
                            try? await hoarder.withCall(method) { call in
                                try await call.send(request)
                                for try await _ in call.responses {}
                            }
                        }
                    }
                }
                try await eventually("the server closes connections", within: .seconds(120)) {
                    try String(contentsOfFile: host.log, encoding: .utf8).contains("out of memory")
                }
                let version = RPCMethod("stellar.services.version.v1.Version", "Version")
                await expectEqual(call(client, version, []), .ok)
                group.cancelAll()
            }
            let growth = try daemon.kilobytes("VmHWM") - before
            #expect(growth < limit / 1024 * 3 / 2, "in kilobytes")
            try await eventually("it gives back the memory", within: .seconds(120)) {
                try daemon.kilobytes("VmRSS") < before + 50_000
            }
        }
    }

    private final class Flood: Sendable {
        let stalledCalls = Mutex(0)
        let sentChunks = Mutex(0)
    }

    /// Sends endless input to a command that reads enough of it for the largest window, and then stops reading.
    private func stall(_ client: APIClient, in flood: Flood) async throws {
        let script = "head -c 8388608 > /dev/null; echo stalled; exec sleep 1000"
        try await client.replicas.exec { call in
            var start = ReplicaExecStart()
            start.name = "blog"
            start.command = ["sh", "-c", script]
            start.input = true
            try await call.send(.with { $0.start = start })
            async let _: Void = {
                let chunk = ReplicaExecRequest.with { $0.input = Data(count: 32 << 10) }
                while (try? await call.send(chunk)) != nil { flood.sentChunks.withLock { $0 += 1 } }
            }()
            for try await response in call.responses where !response.output.isEmpty {
                flood.stalledCalls.withLock { $0 += 1 }
            }
        }
    }

    /// If each call had the largest window, they would hold twice the limit.
    @Test func stalledBulkCallsStayWithinMemoryLimit() async throws {
        try await with { host, client, _ in
            let app = serverApp("blog", try await host.push("busybox", .busybox()), replicas: 1)
            try await host.sctl("apps", "create", "-f", host.file("blog.json", app))
            let daemon = try #require(host.daemon)
            let before = try daemon.kilobytes("VmHWM")
            let clients = (0..<8).map { _ in RPCClient(address: client.address) }
            let (flood, calls) = (Flood(), 32)
            try await withThrowingTaskGroup(of: Void.self) { group in
                for index in 0..<calls {
                    group.addTask { try await stall(APIClient(clients[index % clients.count]), in: flood) }
                }
                try await eventually("every command stops reading", within: .seconds(300)) {
                    flood.stalledCalls.withLock { $0 } >= calls
                }
                var previous = 0
                try await eventually("the windows are full", every: .milliseconds(250)) {
                    let sent = flood.sentChunks.withLock { $0 }
                    defer { previous = sent }
                    return sent == previous
                }
                try await expectValue(host.sctl("ls")) { $0.contains("blog") }
                group.cancelAll()
            }
            for client in clients { await client.close() }
            let limit = RPCServerLimits().maxTotalBufferedBytes
            try expectOrder(daemon.kilobytes("VmHWM") - before, <, limit / 1024, "in kilobytes")
        }
    }

    @Test func paddedUserFilesUseLittleMemory() async throws {
        try await TestHost.with { host in
            let app = serverApp("blog", try await host.push("busybox", .busybox()), replicas: 1)
            try await host.sctl("apps", "create", "-f", host.file("blog.json", app))
            let pad = """
                { yes : | head -c 4000000; echo app:x:7:8::/:; } > /etc/passwd
                { printf staff:x:9:; yes a | head -c 4000000 | tr '\\n' ,; echo app; } > /etc/group
                """
            try await host.sctl("exec", "blog", "--", "sh", "-ec", pad)
            let daemon = try #require(host.daemon)
            let before = try daemon.kilobytes("VmHWM")
            let result = try await host.run(
                "exec",
                "--user",
                "app",
                "blog",
                "--",
                "grep",
                "Groups",
                "/proc/self/status"
            )
            #expect(result.output.contains("8 9"), "\(result)")
            try expectOrder(daemon.kilobytes("VmHWM") - before, <, 50_000, "in kilobytes")
        }
    }

    /// containerd runs the runtime binary on the host as root.
    @Test func hostBinaryIsRejectedAsRuntime() async throws {
        try await TestHost.with { host in
            let image = try await host.push("busybox", .busybox())
            let text = """
                {"name": "probe", "services": [
                    {"name": "main", "image": "\(image)", "runtime": "/bin/false", "process": {"args": ["sleep", "9"]}}
                ]}
                """
            let result = try await host.run("apps", "create", "-f", host.file("probe.json", text))
            #expect(result.status != 0 && result.errors.contains("--allowed-runtime /bin/false"), "\(result.errors)")
        }
    }
}
