import FoundationEssentials
import StellarAPI
import StellarRPC
import StellarState
import StellarTestKit
import SwiftProtobuf
import Testing

@testable import StellarDaemon

struct ViewerTests {
    private static let secret = "hunter2-and-more"

    private func caller(_ role: String) -> Caller {
        .bearer(.init(client: "", server: ""), identity: "stellar://c/\(role)/me")
    }

    /// Passes the parts of one line through the mask, each in its own batch.
    private func masked(_ parts: [String], isFinished: Bool = true, secrets: [String] = [secret]) -> String {
        let logs = ViewerLogs { app in SecretMask(values: app == "shop" ? secrets.map { Array($0.utf8) } : []) }
        var records: [ReplicaLogRecord] = []
        for (index, part) in parts.enumerated() {
            var record = ReplicaLogRecord()
            record.replica = "shop.web.0"
            record.text = Data(part.utf8)
            record.partial = !isFinished || index < parts.count - 1
            records += logs.masking([record])
        }
        return (records + logs.finish()).map { String(decoding: $0.text, as: UTF8.self) }.joined()
    }

    @Test(arguments: [
        (
            "web: pre_start step 2 (psql pg://a:MARK@db) exited with status 1",
            "web: pre_start step 2 exited with status 1"
        ),
        ("pre_start step 1 (sh -c $(cat x) MARK; echo 0123456789 012…) failed", "pre_start step 1 failed"),
        ("pre_start step 1 (cut off at MARK", "pre_start step 1"),
        ("pre_start step 1 exited (status 1)", "pre_start step 1 exited (status 1)"),
        (
            #"exec: "redis --pw MARK": executable file not found in $PATH"#,
            "exec: (hidden): executable file not found in $PATH"
        ),
        (
            #"exec: "/MARK": stat /a"# + "\nMARK: no such file or directory\nnext",
            "exec: (hidden): no such file or directory\nnext"
        ),
        ("[FATAL tini (7)] exec MARK failed: No such file", "[FATAL tini (7)] exec (hidden) failed: No such file"),
        ("caddy rejects its proxy settings: unknown MARK", "caddy rejects its proxy settings: (hidden)"),
    ])
    func storedSentencesLoseTheirQuotations(stored: String, shown: String) throws {
        var list = ApplicationListResponse()
        list.applications = [.with { ($0.failure.reason, $0.createdAt.seconds) = (stored, 1_800_000_000) }]
        var expected = list
        expected.applications[0].failure.reason = shown
        try expectEqual(caller("view").shown(list), expected)
        try expectEqual(caller("deploy").shown(list), list)

        var event = ReplicaLogRecord()
        event.text = Data(stored.utf8)
        event.eventFields = ["reason": stored]
        #expect(event.redactedEvent.text == Data(shown.utf8) && event.redactedEvent.eventFields == ["reason": shown])
    }

    @Test func aSecretIsMaskedWhereverItsLineIsSplit() {
        let line = "pw=\(Self.secret), again \(Self.secret); hunt"
        for index in line.indices {
            #expect(masked([String(line[..<index]), String(line[index...])]) == "pw=(secret), again (secret); hunt")
        }
        #expect(masked(line.map { String($0) }) == "pw=(secret), again (secret); hunt")
    }

    @Test func aTimeRangeRevealsNoHalfOfASecret() {
        #expect(masked(["pw=hunter2-and"], isFinished: false) == "pw=(secret)")
        #expect(masked(["and-more is set"]) == "(secret) is set")
        #expect(masked(["er2-and-m"], isFinished: false) == "(secret)")
        #expect(masked(["er2-and-m", "ore is set"]) == "(secret) is set")
        #expect(masked(["prompt: h"], isFinished: false) == "prompt: h")
    }

    @Test func overlappingAndMultilineValuesAreMaskedWhole() {
        #expect(masked(["<abcdefghij>"], secrets: ["abcdefg", "efghij"]) == "<(secret)>")
        #expect(masked(["a second-line b"], secrets: ["first-line\r\n  second-line\n"]) == "a (secret) b")
        #expect(masked(["port 8080"], secrets: ["8080"]) == "port 8080")
    }
}
