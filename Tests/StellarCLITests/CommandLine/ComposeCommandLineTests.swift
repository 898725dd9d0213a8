import ArgumentParser
import StellarTestKit
import Testing

@testable import StellarCLI

private func translate(_ line: String) throws(Failure) -> [String] {
    try ComposeCommandLine.translate(line.split(separator: " ").map(String.init)) { ["web"] }
}

struct ComposeCommandLineTests {
    @Test(arguments: [
        "-p qa up --watch", "--parallel 4 -p qa up --watch", "compose --progress plain -p qa up --watch",
        "up web --watch -o json -p=qa",
    ])
    func aRefusalKeepsTheProjectOptions(line: String) async {
        let transcript = Transcript()
        _ = await SctlMain.run(arguments: line.split(separator: " ").map(String.init), console: transcript.console)
        #expect(transcript.error.contains("run: sctl -p qa up -d"), "\(transcript.error)")
    }

    @Test(arguments: [
        ("--context qa up", "--context qa "), ("pull web --context=qa -p shop", "--context qa -p shop "),
        ("logs -f web -p qa", "-p qa "), ("exec -u root -p qa db psql -p 5432", "-p qa "),
        ("run -p 8080 web tool --context x", ""), ("up -- -p x", ""),
    ])
    func adviceToDeployKeepsTheOptionsThatTheCommandParses(line: String, kept: String) {
        var words = line.split(separator: " ").map(String.init)
        let leading = LeadingOptions.extract(from: &words)
        #expect((leading.cluster + leading.project).map { "\($0) " }.joined() == kept)
        #expect(words.joined(separator: " ") == line)
    }

    @Test(arguments: [
        ("--env-file qa.env rm -f web", ["sctl rm does not support -f", "sctl --env-file qa.env rm --yes"]),
        ("--context b -p qa kill web", ["sctl --context b -p qa stop web", "sctl --context b -p qa exec web"]),
        ("-p qa build web", ["sctl -p qa up -d --build web", "sctl -p qa run --build web"]),
    ])
    func adviceForAComposeCommandStaysInTheProject(line: String, expected: [String]) async {
        let transcript = Transcript()
        _ = await SctlMain.run(arguments: line.split(separator: " ").map(String.init), console: transcript.console)
        for text in expected { #expect(transcript.error.contains(text), "\(transcript.error)") }
    }

    @Test(arguments: [
        ("compose -p up up --wait web", "-p up deploy --start --follow --detach web"),
        ("--progress quiet down --remove-orphans", "stop --down --progress none"), ("--dry-run rm", "rm --dry-run"),
        ("down -v --remove-orphans", "rm -v"), ("--dry-run down --yes --volumes", "rm --yes --volumes --dry-run"),
        ("deploy --pull=missing web", "deploy web"), ("ps -aq", "ps -q"), ("ps -a web", "ps web"),
        ("stats --format json", "stats --output json"), ("volumes web", "volumes list web"),
        ("deploy --wait db", "deploy --detach db"), ("start --wait web", "start web"),
        ("images", "ps --output wide"), ("images web", "ps --output wide web"),
    ])
    func rewrites(line: String, expected: String) throws {
        try expectEqual(translate(line).joined(separator: " "), expected)
    }

    @Test(arguments: [
        "ps -a node-1", "-a up ls", "cp -a node-1 x web:/", "convert -o yaml",
        "ls -q -o json",
        "exec -u root web ls -d --dry-run", "run web -v", "images prune --dry-run", "volumes --help", "volumes mvoe",
    ])
    func leavesAlone(line: String) throws { try expectEqual(translate(line).joined(separator: " "), line) }

    @Test(arguments: [
        ("deploy --pull web --pull=db", "--pull web,db"),
        ("pull db", "sctl up -d --pull always db"),
        ("run -e A=1 --build web", "--build needs a service of this directory"),
    ])
    func refuses(line: String, advice: String) async {
        let transcript = Transcript()
        let status = await SctlMain.run(
            arguments: line.split(separator: " ").map(String.init),
            console: transcript.console
        )
        #expect(status != .ok && transcript.error.contains(advice), "\(transcript.error)")
    }

    @Test(arguments: [
        (["--services"], "db\nweb\n"), (["--images", "my_tool"], "docker.io/library/b:1\ndocker.io/library/c:1\n"),
        (["-q"], ""),
    ])
    func configLists(arguments: [String], expected: String) async {
        let transcript = Transcript(
            input: """
                name: shop
                services:
                  db: {image: "docker.io/library/b:1"}
                  web: {image: a}
                  my_tool: {image: "docker.io/library/c:1", profiles: [tools], depends_on: [db]}
                """
        )
        await expectEqual(SctlMain.run(arguments: ["config", "-f", "-"] + arguments, console: transcript.console), .ok)
        #expect(transcript.out == expected, "\(transcript.error)")
    }
}

/// Each command and option in Compose's own help either exists, or is refused with advice whose commands exist.
@Suite(
    .tags(.needsNewest),
    .enabled(if: NewestPrograms.directory != nil, "needs STELLAR_NEWEST (the test runner sets it)"),
    .requires(.compose)
)
struct ComposeHelpTests {
    @Test func everyCommandAndOptionHasAnAnswer() async throws {
        let root = try await ChildProcess.check("docker-compose", ["--help"])
        let commands = root.matches(of: /\n  ([a-z]+) {2}/).map { String($0.1) }
        #expect(commands.count > 25 && options(in: root).count > 5)
        for option in options(in: root).joined() { _ = accepts("\(option) up") }
        for command in commands where accepts(command) {
            let operands = command == "cp" ? "file web:/" : ""
            for spellings in options(in: try await ChildProcess.check("docker-compose", [command, "--help"])) {
                // A letter can have another meaning in sctl.
                let answers = Set(spellings.map { accepts("\(command) \($0) \(operands)") })
                #expect(answers.count == 1, "\(command) \(spellings)")
            }
        }
    }

    /// The spellings of each option, with a value if it takes one.
    private func options(in help: String) -> [[String]] {
        help.matches(of: /\n  (?:(-\w), |    )(--[\w-]+)( \w)?/).map { match in
            [match.1, match.2].compactMap { $0.map { "\($0)\(match.3 == nil ? "" : " 1")" } }
        }
    }

    private func accepts(_ line: String) -> Bool {
        do {
            var words = try translate(line)
            _ = LeadingOptions.extract(from: &words)
            guard case .parse(let path, let arguments) = CommandTopics.find(words) else {
                Issue.record("unknown command: \(line)")
                return false
            }
            let known = Sctl.helpMessage(for: CommandTopics.command(at: path), includeHidden: true)
                .split(separator: "\n").filter { $0.hasPrefix("  -") }.flatMap {
                    $0.split(whereSeparator: " ,/".contains)
                }
            let unknown = arguments.filter { $0.hasPrefix("-") && !known.contains($0[...]) }
            #expect(unknown == [], "\(line)")
            return true
        } catch {
            for command in error.notes.flatMap({ $0.matches(of: /: sctl ((?:(?!SERVICE)[^|&<>])+)/) }) {
                #expect(accepts(String(command.1)), "the advice for \(line)")
            }
            return false
        }
    }
}
