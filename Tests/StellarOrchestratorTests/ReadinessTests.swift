import StellarCore
import StellarLogs
import StellarPlanning
import StellarTestKit
import Synchronization
import Testing

@testable import DaemonFakes
@testable import StellarAgent
@testable import StellarDaemon
@testable import StellarHost
@testable import StellarOrchestrator
@testable import StellarSimulator
@testable import StellarState
@testable import StellarSystem

/// Commands wait until their replicas are ready, and explain why a replica is not.
@Suite(.timeLimit(.minutes(10)))
struct ReadinessTests {
    private func app(replicas: Int = 1, deadline: Duration = .seconds(600)) -> App {
        var service = Service.sample("web", replicas: replicas)
        service.endpoints = [Endpoint(service: "web", port: 8080)]
        service.update.progressDeadline = deadline
        return App(name: "demo", services: [service])
    }

    private func setListening(_ isListening: Bool, on nodes: FakeNodes) throws {
        for name in ["n1", "n2", "n3"] {
            try nodes[name].host.state.withLock { $0.unhealthy = isListening ? [] : ["web"] }
        }
    }

    private func waitForMessage(in log: ProgressLog) async throws {
        try await eventually("the command waits") {
            log.all.contains { $0.message.hasPrefix("waiting to become ready") }
        }
    }

    @Test func aFirstDeployAndAScaleUpReturnWhenThePortIsOpen() async throws {
        try await FakeNodes.withGossip { nodes in
            for command in [AppCommand.deploy(app()), .scale("demo", replicas: 2)] {
                try setListening(false, on: nodes)
                let log = ProgressLog()
                async let result = nodes["n1"].apps.commands.run(command, log.report)
                try await waitForMessage(in: log)
                try setListening(true, on: nodes)
                _ = try await result
                #expect(log.all.last?.state == .running)
            }
        }
    }

    @Test func aFirstDeployThatIsNeverReadyFailsWithItsLogAndStays() async throws {
        try await FakeNodes.withGossip { nodes in
            try setListening(false, on: nodes)
            let error = await #expect(throws: AppError.self) {
                try await nodes["n1"].apps.create(app(deadline: .seconds(1))) { _ in }
            }
            let message = error?.message ?? ""
            #expect(message.hasPrefix("demo.web.0: not ready within 1s"), "\(message)")
            #expect(message.hasSuffix("last words of demo.web.0"), "\(message)")
            #expect(error?.outcome == .stopped)
            #expect(nodes.running.values.joined().count == 1)
        }
    }

    @Test func deleteCancelsReadinessWait() async throws {
        try await FakeNodes.withGossip { nodes in
            try setListening(false, on: nodes)
            let log = ProgressLog()
            async let error = failure { try await nodes["n1"].apps.create(app(), log.report) }
            try await waitForMessage(in: log)
            try await nodes["n1"].apps.delete("demo") { _ in }
            await expectEqual((error as? AppError)?.message.contains("was deleted"), true)
        }
    }

    @Test func aDeployThatOnlyChangesThePortChecksTheNewPort() async throws {
        try await FakeNodes.withGossip { nodes in
            var app = app(deadline: .seconds(1))
            try await nodes["n1"].apps.create(app) { _ in }
            try setListening(false, on: nodes)
            app.services[0].endpoints[0].port = 9090
            await #expect(throws: AppError.self) { try await nodes["n1"].apps.create(app) { _ in } }
        }
    }

    @Test func aDaemonThatStopsDuringADeployDoesNotFailIt() async throws {
        try await FakeNodes.withGossip { nodes in
            var app = app()
            app.services[0].node = "n2"
            try await nodes["n1"].apps.create(app) { _ in }
            app.services[0].image += "2"
            nodes.state.withLock { $0.stopping = ["n2": ContainerID(app: "demo", service: "web", replica: 0)] }
            let log = ProgressLog()
            _ = try await nodes["n1"].apps.commands.run(.deploy(app), log.report)
            #expect(log.all.contains { $0.message.contains("its daemon is stopping") }, "\(log.all)")
        }
    }

    @Test func aRestartThatReachesNoNodeFails() async throws {
        try await FakeNodes.withGossip { nodes in
            var app = app()
            app.services[0].node = "n2"
            try await nodes["n1"].apps.create(app) { _ in }
            nodes.takeDown("n2")
            let error = await #expect(throws: AppError.self) {
                try await nodes["n1"].apps.restarts.restart("demo") { _ in }
            }
            #expect(error?.code == .unavailable)
        }
    }

    @Test func theReadinessCheckAppliesOnlyIfThereIsNoOther() {
        var service = Service(name: "web", image: "web")
        service.ports = [PublishedPort(53...53, to: 53, transport: .udp)]
        #expect(service.effectiveCheck(imageCheck: nil) == nil)
        service.ports.append(PublishedPort(80...80, to: 8000))
        #expect(service.effectiveCheck(imageCheck: nil) == .readiness(port: 8000))
        service.endpoints = [
            Endpoint(service: "a", port: 1), Endpoint(service: "b", protocol: .http, host: "a.test", port: 2),
        ]
        #expect(service.effectiveCheck(imageCheck: nil) == .readiness(port: 2))
        let imageCheck = HealthCheck(probe: .exec(command: ["true"]))
        #expect(service.effectiveCheck(imageCheck: imageCheck) == imageCheck)
        service.healthCheck = HealthCheck(probe: .none)
        #expect(service.effectiveCheck(imageCheck: imageCheck) == nil)
    }

    @Test func httpChecksLookLikeRequestsThroughTheProxy() throws {
        let text = """
            {"name": "shop", "services": [{"name": "web", "image": "web",
                "endpoints": [{"service": "web", "host": "shop.test", "port": 80, "config": {"tls": true}}]}]}
            """
        var service = try AppFile.parse(text).services[0]
        let cases: [(HealthCheck.Request, [String: String])] = [
            (.init(port: 80), ["Host": "shop.test", "X-Forwarded-Proto": "https"]),
            (.init(port: 80, headers: ["host": "own"]), ["host": "own", "X-Forwarded-Proto": "https"]),
            (.init(port: 81), [:]),
        ]
        for (request, headers) in cases {
            service.healthCheck = HealthCheck(probe: .http(request))
            #expect(
                service.effectiveCheck(imageCheck: nil)?.probe == .http(.init(port: request.port, headers: headers))
            )
        }
    }

    @Test func aMissingProgramIsRecognizedByTheShellsLastMessage() {
        for output in [
            "/bin/sh: curl: not found\n", "/bin/sh: 1: curl: not found", "bash: line 1: curl: command not found",
        ] {
            #expect(HostProbes.lacksProgram(status: 1, output: output))
        }
        for output in ["", "error: not found", "sh: curl: not found\nwget: connection refused"] {
            #expect(!HostProbes.lacksProgram(status: 1, output: output))
        }
    }

    @Test func socketTablesExplainAClosedPort() {
        func result(_ sockets: String...) -> ProbeResult {
            let rows = sockets.map { "0: \($0) 00000000:0000 0A 0:0 0:0 0 0 0 7\n" }
            return .notReady(
                port: 8080,
                address: nil,
                listeners: PortHolder.listeners(table: "heading\n" + rows.joined())
            )
        }
        let start = "not reachable on port 8080. The process is listening on "
        #expect(
            result()
                == .unhealthy("nothing is listening on port 8080; if the port is unused, remove it from the service")
        )
        #expect(result("00000000:1F90") == .unhealthy("port 8080 is open but does not accept connections"))
        #expect(
            result("0100007F:1F90", "00000000000000000000000001000000:1F90", "00000000:0050")
                == .wrongAddress(start + "127.0.0.1:8080, [::1]:8080. Make it listen on 0.0.0.0")
        )
        #expect(
            result("00000000000000000000000000000000:0050")
                == .wrongAddress(start + "[::]:80. Make it listen on 0.0.0.0:8080, or correct the port in the app file")
        )
    }

    @Test func urlReportsSayWhatToDo() {
        var report = URLReport(service: "shop.web", host: "shop.org", url: "https://shop.org", response: .status(404))
        #expect(report.failure == nil && report.warnings.isEmpty)
        report.response = .status(500)
        report.dnsProblem = .elsewhere(["203.0.113.7"])
        report.isCertificatePending = true
        #expect(report.failure?.contains("sctl logs shop.web") == true)
        let advice = ["resolves to 203.0.113.7", "sctl proxy list --certs"]
        #expect(report.warnings.elementsEqual(advice) { $0.contains($1) }, "\(report.warnings)")
        // A resolver that stalls gives the same result as a missing record.
        report.dnsProblem = .unresolved
        #expect(report.warnings.first?.hasPrefix("cannot resolve shop.org. If it has no DNS A record") == true)
    }

    @Test func aLogOutlivesItsContainer() async throws {
        try await TemporaryDirectory.with { directory in
            let files = HostFiles(dataDirectory: directory)
            let slot = Slot(id: ContainerID(app: "demo", service: "web", replica: 0), service: .sample("web"))
            for start: Int64 in [1_000_000_000, 2_000_000_000] {
                let path = try await files.prepare(slot, address: nil).log
                LogStarts.add(start, to: path)
                var log = LogFile(path, maximumBytes: 1 << 20, maximumFiles: 1)
                let header = LogRecord.header(LogTime.bytes(start), .stdout, isEnd: false)
                log.append(header + "run\n".utf8 + header + "ning\n".utf8)
                await expectEqual(files.lastLines(slot.id, count: 20, since: start / 1_000_000), ["running"])
                // The start time in a status can be a little early.
                await expectEqual(files.lastLines(slot.id, count: 20, since: start / 1_000_000 - 300), ["running"])
                try await files.remove(slot.id.description)
            }
            try expectEqual(files.logs().map(\.id), ["demo.web.0"])
            let records = try await files.log("demo.web.0", on: "a", .init()).next()
            #expect(records.count == 4)

            let limit = RetainedLogs.maximumPerService
            for number in 0...limit { try Disk.makeDirectory("\(directory)/ended/demo.job.\(number)") }
            await files.removeOldLogs()
            let kept = try Disk.names(in: "\(directory)/ended")
            #expect(kept.count == limit + 1 && kept.contains("demo.web.0"))
        }
    }
}
