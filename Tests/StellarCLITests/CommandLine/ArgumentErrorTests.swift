import StellarTestKit
import Testing

@testable import StellarCLI

@Suite("Wrong arguments")
struct ArgumentErrorTests {
    struct Case: Sendable, CustomTestStringConvertible {
        let arguments: [String]
        let message: String
        var status = SctlExit.failure
        var testDescription: String { arguments.joined(separator: " ") }
    }

    static let cases: [Case] = [
        Case(arguments: ["apps", "delete"], message: "you must specify an application name"),
        Case(arguments: ["apps", "inspect"], message: "you must specify an application name"),
        Case(arguments: ["apps", "restart"], message: "you must specify an application name"),
        Case(arguments: ["apps", "delete", ""], message: "you must specify an application name"),
        Case(arguments: ["nameserver", "create"], message: "you must enter a name and value"),
        Case(arguments: ["nameserver", "create", "db.stellar"], message: "you must enter a name and value"),
        Case(arguments: ["nameserver", "delete"], message: "you must enter a name"),
        Case(arguments: ["nameserver", "create", "a", "b", "-t", "PTR"], message: #"unsupported record type "PTR""#),
        Case(arguments: ["nameserver", "delete", "-t", "x", "a"], message: #"unsupported record type "x""#),
        Case(
            arguments: ["nameserver", "create", "db.stellar", "300.1.1.1"],
            message: "300.1.1.1 is not an IPv4 address"
        ),
        Case(
            arguments: ["nameserver", "create", "a", "b", "-t", "srv"],
            message: "an SRV record needs --port and --service"
        ),
        Case(arguments: ["apps", "inspect", "x", "--format", "xml"], message: "invalid output format: xml"),
        Case(
            arguments: ["apps", "list", "--bogus"],
            message: "Unknown option '--bogus' (see: sctl applications list --help)"
        ),
        Case(arguments: ["--bogus", "a", "ls"], message: "Unknown option '--bogus' (see: sctl --help)"),
        Case(arguments: ["deploy", "--wait=false"], message: "--wait takes no value"),
        Case(arguments: ["apps", "list", "extra"], message: "Unexpected argument 'extra'"),
        Case(arguments: ["-o", "xml", "apps", "list"], message: "The value 'xml' is invalid"),
        Case(arguments: ["apps", "list", "--addr"], message: "Missing value for '--addr <address>'"),
        Case(
            arguments: ["--addr", "", "apps", "list"],
            message: "--addr: invalid address \"\": use HOST:PORT, unix:///PATH or ssh://USER@HOST"
        ),
        Case(arguments: ["cp", "/nowhere/a", "shop:/"], message: "/nowhere/a: No such file", status: .notFound),
        Case(
            arguments: ["exec", "--bogus", "shop", "ls"],
            message: "Unknown option '--bogus'",
            status: .commandNotRun
        ),
        Case(arguments: ["secrets", "rm", "shop", "nope"], message: "name the secret as APP.NAME"),
        Case(arguments: ["images", "pull"], message: "you must specify an image"),
        Case(arguments: ["completion", "tcsh"], message: "The value 'tcsh' is invalid"),
        Case(
            arguments: ["apps", "create", "-f", "/nowhere/app.json"],
            message: "cannot read /nowhere/app.json: No such file or directory",
            status: .badAppFile
        ),
    ]

    @Test("A usage error is one line that names the problem", arguments: cases)
    func message(_ example: Case) async {
        let transcript = Transcript()
        let status = await SctlMain.run(arguments: example.arguments, console: transcript.console)
        #expect(status == example.status)
        #expect(transcript.out == "")
        #expect(transcript.error.hasPrefix("Error: \(example.message)"), "\(transcript.error)")
        #expect(transcript.error.hasSuffix("\n"))
        #expect(transcript.error.split(separator: "\n").count == 1)
    }

    @Test(
        "An unknown command exits with 3",
        arguments: [["bogus"], ["apps", "bogus"], ["-a", "h:1", "node", "bogus"]]
    )
    func unknownCommand(_ arguments: [String]) async {
        let transcript = Transcript()
        let status = await SctlMain.run(arguments: arguments, console: transcript.console)
        #expect(status == .unknownCommand)
        #expect(status.rawValue == 3)
        #expect(transcript.error.hasPrefix("Error: unknown command \"bogus\"\nTo list the commands: sctl "))
    }

    @Test(
        "A misspelt command is recognized",
        arguments: [("lgos", "logs"), ("event", "events"), ("applicatons", "applications")]
    )
    func similarCommand(_ word: String, _ command: String) async {
        let transcript = Transcript()
        await expectEqual(SctlMain.run(arguments: [word], console: transcript.console), .unknownCommand)
        #expect(transcript.error == "Error: unknown command \"\(word)\"\nDid you mean: sctl \(command)\n")
    }

    @Test("All errors of the app file are reported together, each with the file's name")
    func appFile() async {
        let transcript = Transcript(input: #"{"name": "Bad_Name", "services": [{"name": "web", "colour": "red"}]}"#)
        let status = await transcript.sctl("apps", "create", "-f", "-")
        #expect(status == .badAppFile)
        let lines = transcript.error.split(separator: "\n")
        #expect(lines.count >= 3, "name, unknown member, missing image: \(transcript.error)")
        for line in lines { #expect(line.hasPrefix("Error: stdin:1:")) }
        #expect(transcript.error.contains("services[0].colour"))
    }

    @Test("On a terminal an error has the same form")
    func terminal() async {
        let transcript = Transcript(terminal: TerminalSize(columns: 80, rows: 24))
        _ = await transcript.sctl("apps", "delete")
        #expect(transcript.error.hasPrefix("Error: you must specify an application name"))
    }
}
