import StellarTestKit
import Testing

@testable import StellarCore

struct JobTests {
    private func app(_ services: String...) throws -> App {
        let list = services.enumerated().map { #"{"name": "s\#($0)", "image": "i", \#($1)}"# }
        return try AppFile.parse(#"{"name": "a", "services": [\#(list.joined(separator: ", "))]}"#)
    }

    @Test func allFieldsSurviveEncoding() throws {
        let app = try app(
            #""job": {}"#,
            #""job": {"schedule": "0 3 * * *", "timezone": "Europe/Berlin", "retries": 2, "timeout": "2h"}"#,
            #""job": {"manual": true}, "depends_on": ["s3"]"#,
            #""depends_on": {"s0": {"condition": "service_completed_successfully"}, "s4": "service_healthy"}"#,
            #""pre_start": [{"command": ["m"], "user": "u", "workdir": "/w", "env": ["A=1"], "timeout": "5m"}]"#
        )
        try expectEqual(AppFile.decode(AppFile.node(of: app).numbered()), app)
        #expect(app.services.map(\.job?.runsOnDeploy) == [true, false, false, nil, nil])
        #expect(app.services[3].dependsOn == ["s0": .completed, "s4": .healthy])
        #expect(app.dependencies(of: "s2") == ["s0", "s3", "s4"])
        #expect(app.services[4].redacted.preStart.map(\.env) == [[]])
    }

    @Test(arguments: [
        (#""depends_on": ["s1"]"#, #""depends_on": ["s0"]"#, "s0 → s1 → s0"),
        (#""depends_on": ["s1"]"#, #""depends_on": ["s1"]"#, "cycle: s1 → s1"),
        (#""depends_on": ["s2"]"#, #""replicas": 1"#, #"there is no service "s2""#),
        (#""depends_on": {"s1": "service_completed_successfully"}"#, #""restart": false"#, "is not a job"),
        (#""depends_on": {"s1": "service_healthy"}"#, #""job": {}"#, "is a job"),
        (#""depends_on": ["s1"]"#, #""job": {"manual": true}"#, "does not run during a deploy"),
        (#""replicas": 2"#, #""job": {}, "replicas": 2"#, "one run at a time"),
        (#""replicas": 2"#, #""job": {}, "restart": "on-failure""#, #"use "retries""#),
        (#""replicas": 2"#, #""job": {"schedule": "61 * * * *"}"#, "job.schedule"),
        (#""replicas": 2"#, #""job": {"schedule": "@addresses", "retries": 1}"#, "until it succeeds"),
        (#""replicas": 2"#, #""job": {"schedule": "@daily", "timezone": "../x"}"#, "invalid time zone"),
        (#""replicas": 2"#, #""job": null"#, "has no value"),
        (#""replicas": 2"#, #""pre_start": [{"user": "root"}]"#, "must be a command"),
    ])
    func reportsInvalidJobsAndDependencies(first: String, second: String, message: String) {
        #expect { try app(first, second) } throws: { "\($0)".contains(message) }
    }

    @Test func preStartStepInheritsServiceSettings() throws {
        let service = try app(
            #"""
            "process": {"uid": 5, "entrypoint": ["e"], "command": ["serve"], "env": ["A=1", "B=2"]}, "volumes": ["d:/d"],
            "ports": ["80:80"], "pre_start": [{"command": ["migrate"], "user": "root", "env": ["B=3"]}]
            """#
        ).services[0]
        let step = try #require(service.deployRuns.first)
        #expect(step.process.entrypoint + step.process.command == ["e", "migrate"])
        #expect(step.process.env == ["A=1", "B=3"])
        #expect(step.process.user == "root" && step.process.uid == nil)
        #expect(step.volumes == service.volumes && step.ports.isEmpty)
    }
}
