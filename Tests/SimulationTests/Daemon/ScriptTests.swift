import SimulatedGossip
import StellarCore
import StellarTestKit
import Testing

@testable import StellarDaemon
@testable import StellarOrchestrator
@testable import StellarSimulator

/// `sctl simulate`.
@Suite(.tags(.full))
struct ScriptTests {
    private static func app(_ version: Int, _ more: String = "") -> String {
        #"{"name": "shop", "services": [{"name": "web", "image": "shop:\#(version)", "replicas": 3\#(more)}]}"#
    }

    private func decode(_ steps: String, _ more: String = "") throws(AppFileErrors) -> FailureScript {
        let text = """
            {"nodes": [{"name": "a"}, {"name": "b"}, {"name": "c", "labels": ["rack=2"], "memory": "1GB"}], "apps": ["shop.json"],
             "failing_images": ["shop:3"], "script": [\(steps)]}
            """
        return try ScriptDecoder.decode(Array(text.utf8)) { $0 == "shop.json" ? Array(Self.app(1, more).utf8) : nil }
    }

    @Test(arguments: ["always", "once"]) func partitionDuplicatesReplicaUnlessAvailabilityIsOnce(
        availability: String
    ) async throws {
        let steps = #"{"at": "1s", "cut_off": ["rack=2"]}, {"at": "90s", "reconnect": ["c"]}"#
        let timeline = try await ScriptRun.play(decode(steps, #", "availability": "\#(availability)""#))
        let web = try #require(timeline.summaries["shop.web"])
        #expect(
            (web.twice > .zero) == (availability == "always") && web.down == .zero && web.last == 3,
            "\(timeline.text)"
        )
    }

    @Test func aVersionThatFailsIsRolledBack() async throws {
        let timeline = try await ScriptRun.play(decode(#"{"at": "1s", "create": \#(Self.app(3))}"#))
        #expect(timeline.summaries["shop.web"] == .init(fewest: 3, last: 3), "\(timeline.text)")
        #expect(timeline.events.contains { $0.text.hasPrefix("create shop failed") && $0.text.contains("rolled back") })
    }

    /// A rollout of three replicas takes about 20 seconds.
    @Test(arguments: 1...20) func aRolloutOutlivesItsDriverAndADrain(
        second: Int
    ) async throws {
        var script = try decode(
            """
            {"at": "0s", "on": "a", "create": \(Self.app(2))}, {"at": "\(second)s", "kill_daemon": ["a"]},
            {"at": "\(second)s", "drain": ["b"]}, {"at": "\(second + 15)s", "start_daemon": ["a"]}
            """
        )
        script.duration = .seconds(90)
        let timeline = try await ScriptRun.play(script)
        let last = timeline.runs.filter { $0.value.last?.upperBound == script.duration }.keys
        #expect(last.count == 3 && last.allSatisfy { $0.image.hasSuffix(":2") && $0.node != "b" }, "\(timeline.text)")
        #expect(timeline.summaries["shop.web"]?.down == .zero)
    }

    @Test func anAppWithoutRoomIsAnError() async throws {
        let script = try decode("", #", "node": "c", "reservations": {"memory": "2GB"}"#)
        await #expect(throws: AppError.self) { try await ScriptRun.play(script) }
    }

    @Test(arguments: [
        (#"{"at": "1s"}"#, ""), (#"{"power_off": ["a"]}"#, ""), (#"{"at": "1s", "drain": [], "delete": "x"}"#, ""),
        ("7", ""),
        (#"{"at": "-1s", "drain": ["a"]}"#, ".at"), (#"{"at": "9999999h", "drain": ["a"]}"#, ".at"),
        (#"{"at": "1s", "drain": ["rack=9"]}"#, ".drain"), (#"{"at": "1s", "drain": ["a"], "on": "a"}"#, ".on"),
        (#"{"at": "1s", "scale": "shop"}"#, ".replicas"),
        (#"{"at": "1s", "scale": "shop", "replicas": 1e30}"#, ".replicas"),
        (#"{"at": "1s", "create": "missing.json"}"#, ".create"), (#"{"at": "1s", "crash": "shop"}"#, ".crash"),
    ])
    func invalidStepIsReported(step: String, field: String) {
        let error = #expect(throws: AppFileErrors.self) { try decode(step) }
        #expect(error?.errors.map(\.path) == ["script[0]\(field)"])
    }

    @Test func theExampleGivesTheSameTimelineAndAPicture() async throws {
        try await TemporaryDirectory.with { directory in
            let example = Checkout.path("Examples/Scenarios/rack-failure.json")
            let command = [
                "-u", "SWIFT_DETERMINISTIC_HASHING", BuiltProduct.path("sctl"), "simulate", "--svg",
                "\(directory)/t.svg", example,
            ]
            let (one, other) = (
                try await ChildProcess.check("env", command), try await ChildProcess.check("env", command)
            )
            #expect(
                one == other && one.contains("power_off b1, b2") && one.contains("finished updating all replicas"),
                "\(one)"
            )
            #expect(one.contains("because b1 failed") && !one.contains("rolling back"), "\(one)")
            let picture = try await ChildProcess.check("cat", ["\(directory)/t.svg"])
            #expect(picture.contains(">shop.web.1</text>") && picture.hasSuffix("</svg>\n"))
        }
    }

    @Test func deleteCancelsRolloutAndDrain() async throws {
        let steps =
            #"{"at": "0s", "create": \#(Self.app(2))}, {"at": "6s", "drain": ["b"]}, {"at": "8s", "on": "c", "delete": "shop"}"#
        let timeline = try await ScriptRun.play(decode(steps))
        let ends = timeline.runs.values.compactMap(\.last?.upperBound)
        #expect(ends.count > 3 && ends.allSatisfy { $0 < .seconds(30) }, "\(timeline.text)")
    }

    /// The node repeatedly comes back for a moment, just as its replica is being rescheduled.
    @Test func flappingNodeDoesNotAffectOtherReplicas() async throws {
        let steps = [(1, 33), (36, 70), (71, 110), (115, 150)].map {
            #"{"at": "\#($0)s", "power_off": ["c"]}, {"at": "\#($1)s", "power_on": ["c"]}"#
        }
        let timeline = try await ScriptRun.play(decode(steps.joined(separator: ",")))
        let web = try #require(timeline.summaries["shop.web"])
        let moves = timeline.events.count { $0.text.contains("because c failed") }
        #expect(web.fewest == 2 && web.last == 3 && (1...4).contains(moves), "\(timeline.text)")
    }
}
