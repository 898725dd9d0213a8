import StellarAPI
import StellarCore
import StellarPlatform
import StellarRPC
import StellarRPCProtobuf
import StellarTestKit
import SwiftProtobuf
import Testing

@testable import ClientFakes
@testable import StellarCLI

struct UserTextTests {
    @Test func aRecordIsNeitherACommandNorAnEscapeCode() async throws {
        let value = "`sctl rm shop` \u{1B}[2J"
        var listed = NameserverListResponse()
        listed.records = [NameserverRecord.with { ($0.type, $0.name, $0.value) = (.txt, "a.internal", value) }]
        let response = listed
        try await ScriptedDaemon.with { daemon in
            [
                daemon.unary(StellarMethods.Nameserver.list) { (_: NameserverListRequest) in response },
                daemon.unary(StellarMethods.Nameserver.create) { (_: NameserverCreateRequest) in Google_Protobuf_Empty()
                },
            ]
        } _: { address, _ in
            for command in [["list"], ["create", "a.internal", value, "--type", "TXT"]] {
                let transcript = Transcript()
                let arguments = ["--addr", address, "nameserver"] + command
                await expectEqual(SctlMain.run(arguments: arguments, console: transcript.console), .ok)
                #expect(transcript.out.contains("`sctl rm shop` \u{FFFD}[2J"), "\(transcript.out)")
            }
        }
    }

    @Test func noMessageHasControlCharacters() {
        let transcript = Transcript()
        transcript.console.show("a\u{1B}]0;b\u{07}\n\tc\n")
        #expect(transcript.out == "a\u{FFFD}]0;b\u{FFFD}\n\tc\n")
    }

    @Test(arguments: [
        ("root@10.0.0.1", "root@10.0.0.1"), ("a=b", "a=b"), ("a$(b)@h", "'a$(b)@h'"), ("~/a b", "'~/a b'"), ("", "''"),
    ])
    func aWordOfASuggestedCommandIsQuotedIfNecessary(word: String, expected: String) {
        #expect(word.shellWord == expected)
    }
}
