import StellarTestKit
import Testing

@testable import StellarCore

@Suite struct SecretTests {
    private func parse(_ service: String, secrets: String = "{}") throws(AppFileErrors) -> App {
        try AppFile.parse(
            #"{"name": "a", "secrets": \#(secrets), "services": [{"name": "b", "image": "c", \#(service)}]}"#
        )
    }

    @Test func secretsSurviveEncoding() throws {
        var app = try parse(
            """
            "secrets": ["one", {"name": "two.pem", "destination": "/etc/key", "mode": "0400", "uid": 33, "gid": 34}],
            "process": {"env": ["URL=pg://me:secret://three@db"]},
            "pre_start": [{"command": ["migrate"], "env": ["A=secret://four"]}]
            """,
            secrets: #"{"one": {"generate": true}, "two.pem": {"file": "./k"}, "three": {"environment": "T"}}"#
        )
        #expect(app.services[0].secretNames == ["one", "two.pem", "three", "four"])
        #expect(app.services[0].secrets.map(\.destination) == ["/run/secrets/one", "/etc/key"])
        let unpinned = SpecificationHash(of: app.services[0])
        app.pinSecrets(to: ["one": "v1", "unused": "v2"])
        #expect(app.secretVersions == ["one": "v1"] && SpecificationHash(of: app.services[0]) != unpinned)
        try expectEqual(AppFile.parse(AppFile.encode(app)), app)
    }

    @Test(arguments: ["0444", "0400"]) func anExplicitOwnerIsKept(mode: String) throws {
        let app = try parse(#""secrets": [{"name": "x", "mode": "\#(mode)", "uid": 0}]"#, secrets: "{}")
        #expect(app.services[0].secrets.map(\.uid) == [0])
    }

    @Test(arguments: [
        (#""secrets": ["../x"]"#, "{}", "invalid secret name"),
        (#""secrets": [".."]"#, "{}", "invalid secret name"),
        (#""secrets": ["x", "x"]"#, "{}", "already mounted"),
        (#""secrets": [{"name": "x", "mode": "4755"}]"#, "{}", "octal file mode"),
        (#""process": {"env": ["A=secret://"]}"#, "{}", "invalid secret name"),
        (#""process": {"args": ["run", "secret://x"]}"#, "{}", "only in the value of an environment variable"),
        (#""init": true"#, #"{"x": {"generate": true, "file": "f"}}"#, "exactly one"),
    ])
    func mistakesAreReported(service: String, secrets: String, message: String) {
        let error = #expect(throws: AppFileErrors.self) { try parse(service, secrets: secrets) }
        #expect(error?.description.contains(message) == true, "\(String(describing: error))")
    }

    @Test func valuesAreNotExpandedAgain() {
        let expanded = Secret.expand("secret://a:secret://b.c.") { Array("<secret://\($0)>".utf8) }
        #expect(String(decoding: expanded, as: UTF8.self) == "<secret://a>:<secret://b.c>.")
    }

    @Test(arguments: [
        ("DB=postgres://shop:hunter2@db:5432/shop", "DB=postgres://shop:xxxxx@db:5432/shop"),
        ("redis://:p/a@ss@cache amqp://a:b@mq", "redis://:xxxxx@cache amqp://a:xxxxx@mq"),
        ("pg://me:secret://pw@db", "pg://me:secret://pw@db"),
        ("http://web:8080/x ssh://git@host https://a/@b", "http://web:8080/x ssh://git@host https://a/@b"),
    ])
    func passwordsInURLsAreMasked(text: String, masked: String) {
        #expect(text.maskingURLPasswords == masked)
    }

    @Test func urlPasswordsAreMaskedInDiffsAndRedactedSpecs() throws {
        let old = try parse(#""init": true"#).services[0]
        let new = try parse(#""process": {"args": ["pg://a:hunter2@db"]}, "labels": ["a=pg://a:hunter2@db"]"#).services[
            0
        ]
        #expect(!new.fieldChanges(since: old).contains { $0.new?.contains("hunter2") == true })
        #expect(new.redacted.process.args == ["pg://a:xxxxx@db"])
    }
}
