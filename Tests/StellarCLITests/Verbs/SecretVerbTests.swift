import Glibc
import StellarAPI
import StellarCore
import StellarTestKit
import Testing

@testable import StellarCLI
@testable import StellarCompose

@Suite struct SecretVerbTests {
    @Test(arguments: [["shop.pw", "hunter2"], ["shop.pw=hunter2"]])
    func rejectsSecretValueAsArgument(arguments: [String]) async {
        let transcript = Transcript()
        await expectNotEqual(SctlMain.run(arguments: ["secrets", "set"] + arguments, console: transcript.console), .ok)
        #expect(transcript.error.contains("never an argument") && !transcript.error.contains("hunter2"))
    }

    @Test func aDeployReadsFilesAndVariables() async throws {
        try await TemporaryDirectory.with { directory in
            try TemporaryDirectory.write("key".utf8, to: "\(directory)/key")
            try #require(symlink("/etc/passwd", "\(directory)/link") == 0)
            let text = """
                {"secrets": {"a": {"file": "key"}, "b": {"environment": "B"}, "c": {"generate": true},
                    "d": {"file": "link"}, "e": {"environment": "UNSET"}, "f": {"file": "/etc/passwd"}}}
                """
            var document = try AppFile.document(Array(text.utf8))
            let secrets = SecretUploads(
                resolving: &document,
                in: directory,
                reader: ProjectReader(allowing: [directory]),
                variables: ["B": "b"]
            )
            #expect(secrets.uploads.keys.sorted() == ["a", "b"])
            #expect(secrets.uploads["a"]?.elementsEqual("key".utf8) == true)
            #expect(secrets.errors.map { $0.message.prefix(9) } == ["secret d:", "secret e:", "secret f:"])
            #expect(
                document.text(indented: false).filter { !$0.isWhitespace } == #"{"secrets":{"c":{"generate":true}}}"#
            )
        }
    }
}
