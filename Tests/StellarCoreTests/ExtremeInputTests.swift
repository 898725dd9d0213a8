import FoundationEssentials
import StellarTestKit
import Testing

@testable import StellarCore

/// Passes absurd values to the public API. A failure is usually a trap or a timeout.
@Suite(.timeLimit(.minutes(10))) struct ExtremeInputTests {
    private static let integers = [Int.min, -1, 0, .max]
    private static let durations: [Duration] = [
        Duration(attoseconds: .min), .seconds(Int64.min), .zero, .seconds(Int64.max), Duration(attoseconds: .max),
    ]
    private static let texts = [
        "", ".", "..", ":", "/", "@", "-", "=", "[", "[]:", "a:", "a@", ":/@", "\0", "\u{301}", "é.é.0", "`sctl ",
        "a.b.9223372036854775808", "1.1.1.1/-9223372036854775808", "*/9223372036854775807 * * * *", "59/0 * * * *",
        "59/9223372036854775807 * * * *", "1e-9223372036854775808", "1e9223372036854775807", "18446744073709551615EB",
        "9223372036854775807h", "65535-65535:65535", "1-65535:65535", "SIGRTMIN+2147483647", "service:", "secret://",
        String(repeating: "9", count: 5000),
    ]
    private static let plain = Service(name: "b", image: "c")

    /// Calls everything that takes an app.
    private func use(_ app: App) {
        _ = try? app.validate()
        _ = AppFile.encode(app)
        #expect(app.difference(from: app).isEmpty)
        _ = app.difference(from: App(name: "a", services: [Self.plain]))
        _ = app.services.map { $0.privilegedSettings() }
        _ = try? JSONDecoder().decode(App.self, from: JSONEncoder().encode(app))
        #expect(app.replicaIDs.count <= AppFile.maximumReplicas)
        let nodes = [0, UInt64.max].map { Node(id: "n\($0)", capacity: .init(platform: "", cpuMillis: $0, memory: $0)) }
        let full = NodeLoad(replicas: .max, cpuMillis: .max, memory: .max)
        for load in [nil, ["n0": full, nodes[1].id: full]] {
            guard let placed = try? Placement.assign(app, to: PlacementInput(nodes: nodes + nodes, load: load)) else {
                continue
            }
            _ = PlacementPlan(from: PlacedApp(app, on: placed), to: nil)
        }
    }

    @Test(arguments: durations) func durationsInAService(duration: Duration) {
        var service = Self.plain
        service.stopGracePeriod = duration
        service.restart = RestartPolicy(condition: .always, delay: duration, maxDelay: duration)
        service.healthCheck = HealthCheck(probe: .tcp(port: 1), interval: duration, timeout: duration)
        service.update.progressDeadline = duration
        let app = App(name: "a", services: [service])
        #expect(throws: AppFileErrors.self) { try app.validate() }
        use(app)
    }

    @Test(arguments: integers, [false, true]) func numbersInAService(number: Int, isGlobal: Bool) {
        var service = Self.plain
        service.isGlobal = isGlobal
        service.replicas = number
        use(App(name: "a", services: [service, service]))
        service.replicas = 2
        service.reservations = Reservations(cpuMillis: .max, memory: .max)
        service.resources = Resources(cpuMillis: .max, memory: .max, pids: .max)
        service.ports = [PublishedPort(0...UInt16.max, to: .max)]
        use(App(name: "a", services: [service]))
        service.placementPreference = PlacementPreference(maxReplicasPerNode: number)
        service.update.maxParallel = number
        service.restart.maxRetries = number
        service.resources.outOfMemoryScore = number
        use(App(name: "a", services: [service]))
    }

    @Test func placementRefusesTooManyReplicas() throws {
        let services = [("b", AppFile.maximumReplicas), ("c", Int.max)].map {
            Service(name: $0, image: "c", replicas: $1)
        }
        let nodes = [Node(id: "n")]
        let errors = #expect(throws: PlacementErrors.self) {
            try Placement.assign(App(name: "a", services: services), to: nodes)
        }
        #expect(errors?.errors.map(\.reason) == [.tooManyReplicas] && errors?.errors.first?.service == "c")
        try expectEqual(Placement.assign(App(name: "a", services: [services[0]]), to: nodes).count, 10_000)
    }

    @Test(arguments: durations, integers) func trackers(duration: Duration, count: Int) {
        let now = ContinuousClock.now
        for other in Self.durations + [.nanoseconds(1)] {
            let policy = RestartPolicy(condition: .always, delay: other, maxDelay: duration)
            var restarts = RestartTracker<ContinuousClock.Instant>(
                policy: policy,
                restartsInARow: count,
                restarts: count
            )
            restarts.started(at: now)
            guard case .restart(let time) = restarts.exited(.init(status: .max), at: now), time >= now else {
                Issue.record("no restart with \(policy)")
                continue
            }
            let check = HealthCheck(probe: .tcp(port: 0), interval: duration, startPeriod: other, retries: count)
            var health = HealthTracker(check, start: now)
            health.checked(isHealthy: false, now: now)
            #expect(health.failures == 1 && health.pause <= duration)
        }
    }

    @Test(arguments: integers) func addresses(number: Int) {
        let address = IPv4Address(rawValue: .max)
        #expect(IPv4Subnet.tunnels.divided(prefixLength: number) == nil)
        #expect((address.advanced(by: number) == nil) == (number.magnitude > 1))
        _ = try? IPv4Subnet(containing: address, prefixLength: number)?.nodeSubnets()
    }

    @Test(arguments: texts) func parsers(text: String) {
        _ = (ContainerID(text), VolumeID(text), ImageReference(text), IPv4Address(text), IPv4Subnet(text))
        _ = (Name.problem(with: text), Secret.problem(withName: text), Labels.split(text), Remedy.all(in: text))
        _ = try? CronSchedule(text)
        for kind in Record.Kind.allCases {
            _ = try? Record(type: kind, name: "a.example", value: text, timeToLive: .max).validate()
            _ = try? Record(type: kind, name: text, value: text).validate()
        }
        use(App(name: text, labels: [text: text], services: [Service(name: text, image: text)]))
    }

    /// Builds a document for each field in the schema, so that a new field is covered too.
    @Test func everyFieldOfAnAppFile() throws {
        let numbers = ["1e-9223372036854775808", "1e40", "-9223372036854775808", "18446744073709551615", "4294967296"]
        let values = numbers.map { JSONNode(.number($0)) } + Self.texts.map { JSONNode(.string($0)) }
        let schema = try AppFile.document(Array(AppFile.schema.utf8))
        func documents(_ node: JSONNode) -> [JSONNode] {
            if let name = node["$ref"]?.scalar?.split(separator: "/").last {
                return (schema["$defs"] ?? schema["definitions"])?[String(name)].map(documents) ?? []
            }
            let objects = (node["properties"]?.objectMembers ?? []).flatMap { member in
                documents(member.node).map { JSONNode.dictionary([(member.name, $0)]) }
            }
            let maps = node["additionalProperties"].flatMap { $0.objectMembers == nil ? nil : documents($0) } ?? []
            let lists = (node["items"].map(documents) ?? []).map { JSONNode(.array([$0])) }
            let choices = (node["anyOf"]?.arrayElements ?? []).flatMap(documents)
            return (objects + maps.map { .dictionary([("a", $0)]) } + lists + choices).nonEmpty ?? values
        }
        let all = documents(schema)
        #expect(all.count > 150 * values.count)
        for document in all { _ = try? AppFile.parse(document.text(indented: false)) }
    }

    @Test func anEndlessFileIsRefused() {
        #expect(throws: AppFileErrors.self) { try AppFile.parse(sequence(first: UInt8(ascii: " ")) { $0 }) }
    }

    @Test func manyURLsInOneValue() {
        let text = String(repeating: "://x/", count: 100_000)
        #expect((text + "://me:pw@h").maskingURLPasswords == text + "://me:xxxxx@h")
    }

    @Test func anAssignmentWithAmbiguousIDsCanBeEncoded() throws {
        var assignment = Assignment()
        assignment[ContainerID(app: "a.b", service: "c", replica: 0)] = "n"
        assignment[ContainerID(app: "a", service: "b.c", replica: 0)] = "n"
        try expectEqual(String(decoding: JSONEncoder().encode(assignment), as: UTF8.self), #"{"a.b.c.0":"n"}"#)
    }
}
