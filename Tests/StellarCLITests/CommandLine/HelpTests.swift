import ArgumentParser
import StellarTestKit
import Testing

@testable import StellarCLI

@Suite("Help")
struct HelpTests {
    @Test(
        "A bare group, help and h print the help of their level",
        arguments: [
            (["apps"], "USAGE: sctl applications"), (["apps", "help"], "USAGE: sctl applications"),
            (["apps", "h"], "USAGE: sctl applications"), (["h", "apps"], "USAGE: sctl applications"),
            (["cluster", "quarantine"], "USAGE: sctl cluster quarantine"),
            ([], "USAGE: sctl [global options] <command>"),
            (["help"], "USAGE: sctl [global options] <command>"),
            (["exec", "--help"], "USAGE: sctl [global options] exec"),
            (["apps", "delete", "-h"], "USAGE: sctl [global options] applications delete"),
            (["help", "cluster", "nodes"], "USAGE: sctl [global options] cluster nodes"),
        ]
    )
    func levels(_ arguments: [String], _ usage: String) async {
        let transcript = Transcript()
        let status = await SctlMain.run(arguments: arguments, console: transcript.console)
        #expect(status == .ok)
        #expect(transcript.out.contains(usage), "\(transcript.out)")
        #expect(transcript.error == "")
    }

    @Test(
        "The options of a command come before those of all",
        arguments: [["help", "all", "apps", "create"], ["help", "all", "logs"]]
    )
    func ownOptionsFirst(_ arguments: [String]) async {
        let transcript = Transcript()
        _ = await SctlMain.run(arguments: arguments, console: transcript.console)
        let text = transcript.out
        let sections = text.split(separator: "\n\n").map { $0.prefix { $0 != ":" } }
        #expect(sections.suffix(2) == ["OPTIONS", "GLOBAL OPTIONS"] && text.contains("--help"))
    }

    @Test(arguments: [(["--help"], 40), (["deploy", "--help"], 50)])
    func theFirstScreensAreShort(arguments: [String], limit: Int) async {
        let transcript = Transcript()
        _ = await SctlMain.run(arguments: arguments, console: transcript.console)
        #expect(transcript.out.count(where: \.isNewline) <= limit)
    }

    @Test func theOverviewNamesEveryListedCommand() {
        let words = HelpText.overview.split { !$0.isLetter }
        let names = Sctl.configuration.subcommands.map { $0.configuration }.filter(\.shouldDisplay).compactMap(
            \.commandName
        )
        #expect(names.filter { !words.contains($0[...]) } == [])
    }

    /// A command with two paths, such as `sctl scale` and `sctl apps scale`, counts once.
    @Test func theNumberOfCommandsIsLimited() {
        func leaves(_ command: any ParsableCommand.Type) -> [String] {
            let configuration = command.configuration
            guard configuration.shouldDisplay else { return [] }
            return configuration.subcommands.isEmpty
                ? [configuration.abstract + configuration.discussion] : configuration.subcommands.flatMap(leaves)
        }
        #expect(Set(leaves(Sctl.self)).count <= 85)
    }

    @Test("The help lists every exit code")
    func exitCodes() async {
        let transcript = Transcript()
        _ = await transcript.sctl("help", "exit-codes")
        for status in SctlExit.allCases {
            #expect(transcript.out.contains("  \(status.rawValue) "), "\(status)")
        }
    }

    @Test("The version is one line", arguments: [["-v"], ["--version"], ["apps", "list", "-v"]])
    func version(_ arguments: [String]) async {
        let transcript = Transcript()
        let status = await SctlMain.run(arguments: arguments, console: transcript.console)
        #expect(status == .ok)
        #expect(transcript.out.hasPrefix("sctl version "))
        #expect(transcript.out.split(separator: "\n").count == 1)
    }

    @Test("Completion scripts know the commands", arguments: ["bash", "zsh", "fish"])
    func completion(_ shell: String) async {
        let transcript = Transcript()
        await expectEqual(transcript.sctl("completion", shell), .ok)
        for word in ["apps", "volumes", "inspect"] { #expect(transcript.out.contains(word)) }
    }

    @Test("A global option's value is not taken for a command")
    func valueOfGlobalOption() {
        #expect(CommandTopics.find(["-a", "apps", "bogus"]) == .unknown("bogus", in: []))
        #expect(CommandTopics.find(["--addr=apps", "bogus"]) == .unknown("bogus", in: []))
        for option in ["-a", "-Da", "--addr"] {
            #expect(
                CommandTopics.find([option, "bogus", "apps", "list", "-D"])
                    == .parse(path: ["applications", "list"], arguments: [option, "bogus", "-D"])
            )
        }
    }

    @Test("Words after a command are its arguments, even the word help")
    func wordsOfTheCommand() {
        #expect(
            CommandTopics.find(["apps", "delete", "help"])
                == .parse(path: ["applications", "delete"], arguments: ["help"])
        )
    }

    @Test("An option at the end that lacks its value is left to the parser", arguments: ["-a", "--addr"])
    func missingValue(_ option: String) {
        #expect(CommandTopics.find([option]) == .parse(path: [], arguments: [option]))
    }
}
