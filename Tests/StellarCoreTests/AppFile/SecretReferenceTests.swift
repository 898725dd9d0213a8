import Testing

@testable import StellarCore

struct SecretReferenceTests {
    private func app(_ fields: String) throws -> App {
        let text = #"{"name": "a", "services": [{"name": "s", "image": "x", \#(fields)}]}"#
        return try AppFile.parse(Array(text.utf8))
    }

    @Test(arguments: [
        (#""files": [{"content": "pass secret://k", "destination": "/f"}]"#, "files[0].content"),
        (#""health_check": {"command": ["ping", "secret://k"]}"#, "health_check"),
        (#""labels": ["token=secret://k"]"#, "labels[0]"),
        (#""process": {"workdir": "/secret://k"}"#, "process.workdir"),
    ])
    func aReferenceOutsideAVariableIsFoundButStillDecodes(fields: String, place: String) throws {
        let problems = try app(fields).misplacedSecretReferences
        #expect(problems.count == 1 && problems[0].hasPrefix("a.s: \(place)"), "\(problems)")
    }

    @Test func onlyVariablesMayHaveReferences() throws {
        var spec = try app(
            #""process": {"env": ["A=secret://k"]}, "pre_start": [{"command": ["m"], "env": ["B=secret://k"]}]"#
        )
        #expect(spec.misplacedSecretReferences == [])
        spec.labels["token"] = "secret://k"
        #expect(spec.misplacedSecretReferences.count == 1)
        #expect(throws: (any Error).self) { try app(#""build": {"args": ["A=secret://k"]}"#) }
    }

    @Test(
        arguments: [("pass secret://k\n", "k"), ("key: $secret://vault/1/k", nil), ("\0secret://k", nil)]
            as [(String, String?)]
    )
    func aFileMayHaveAnotherProgramsSyntax(text: String, name: String?) {
        #expect(Secret.reference(inFile: Array(text.utf8)) == name)
    }

    @Test(arguments: [
        ("pg://u:secret://k@db/x", "p@ss", false), ("pg://u:secret://k@db/x", "a/b", false),
        ("pg://u:secret://k@db/x", "a#b", false), ("pg://u:secret://k@db/x", "100%", false),
        ("pg://u:secret://k@db/x", "grüß", false), ("pg://u:secret://k@db/x", "a:b+c=\n", true),
        ("pg://u:secret://k@db/x", "p%40ss", true), ("pg://secret://k:p@db", "a:b", false),
        ("redis://:secret://k@cache", "a?b", false), ("pg://db?password=secret://k", "a&b", false),
        ("pg://db?password=secret://k", "a+b", false), ("https://h/secret://k/send", "a#b", false),
        ("pg://u:secret://k@db secret://k", "p%40ss", false), ("a://h,pg://u:secret://k@db", "a/b", false),
        // The value is a whole URL, several of its parts, or outside of it.
        ("secret://k", "pg://u:p@db/x?y#z", true), ("pg://secret://k", "u:p@db/x", true),
        ("https://h/x?secret://k", "a=b&c=d", true), ("https://h/secret://k", "a/b?c=d", true),
        ("sqlserver://db;password=secret://k;user=a@b", "p@ss w", true), ("http://h/ --key secret://k", "#", true),
    ])
    func aValueMustLeaveItsURLIntact(template: String, value: String, isAccepted: Bool) throws {
        let spec = try app(#""process": {"env": ["URL=\#(template)"]}"#)
        let problems = spec.secretsThatBreakURLs { _ in Array(value.utf8) }
        #expect(problems.isEmpty == isAccepted, "\(problems)")
        #expect(!problems.joined().contains(value))
    }
}
