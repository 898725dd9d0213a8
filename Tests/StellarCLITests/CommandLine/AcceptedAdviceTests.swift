import ArgumentParser
import FoundationEssentials
import StellarTestKit
import Testing

@testable import StellarCLI

/// Reads the advice in the source code, and checks that `sctl` accepts it.
struct AcceptedAdviceTests {
    /// Stands for an argument that is not a literal. It is a valid name and a valid number.
    private static let value = "7"

    private static let restores = ["backups restore shop", "backups restore shop --undo", "rollback shop --with-data"]

    /// The commands that show the messages of a file or directory. The first entry that matches applies. An option that is
    /// advised anywhere else must exist in some command.
    private static let readers: [(path: String, option: String?, commands: [String])] = [
        ("Restore/ClusterRestore.swift", nil, ["cluster init host --restore url"]),
        // Only a restore that searches for its backup gets this advice.
        ("Restore/RestoreRequests.swift", "--at", ["backups restore shop"]),
        ("StellarBackup/BackupCatalog.swift", "--at", ["backups restore shop", "cluster init host --restore url"]),
        ("Backups/RestorePrompt.swift", "--with-code", ["backups restore shop.data"]),
        ("Parts/HostPaths.swift", "--as", ["backups restore node:/path"]),
        ("Backups/RestorePrompt.swift", nil, restores), ("StellarBackup/Restore/", nil, restores),
        ("StellarBackup/Host/", nil, restores),
        ("VolumeCommands+Primaries.swift", nil, ["promote", "reset", "undelete"].map { "volumes \($0) shop.data" }),
        ("Volumes/VolumeCommands+Purge.swift", nil, ["volumes delete shop.data --purge"]),
        ("Volumes/VolumeCommands+Archives.swift", nil, ["volumes export shop.data", "volumes import shop.data"]),
        ("Volumes/DesiredApp+VolumeChecks.swift", nil, ["deploy", "rollback shop"]),
        ("Commands/DeployBackup.swift", nil, ["deploy"]), ("StellarClient/Deploy/", nil, ["deploy"]),
        ("StellarCLI/Docker/", nil, ["deploy"]), ("Nodes/ClusterClient+Removal.swift", nil, ["node remove n1 --gone"]),
    ]

    /// The path and the code of each source file, without its comments.
    private static func sources() throws -> [(path: String, code: String)] {
        let root = Checkout.path("Sources")
        return try FileManager.default.subpathsOfDirectory(atPath: root).sorted()
            .filter { $0.hasSuffix(".swift") && !$0.contains("Generated") }.map { path in
                let lines = try String(contentsOfFile: "\(root)/\(path)", encoding: .utf8).split(separator: "\n")
                return (path, lines.filter { !$0.drop { $0 == " " }.hasPrefix("//") }.joined(separator: "\n"))
            }
    }

    @Test func sctlAcceptsEveryRemedy() throws {
        var count = 0
        for (path, code) in try Self.sources() {
            for words in Self.remedies(in: code) {
                #expect(Self.problem(in: words) == nil, "\(path): sctl \(words.joined(separator: " "))")
                count += 1
            }
        }
        #expect(count > 400)
    }

    @Test func everyAdvisedOptionIsAcceptedWhereItIsShown() throws {
        let known = Self.options(of: Sctl.self).union(LeadingOptions.flags + ["--sites"])
        let sources = try Self.sources()
        // Some messages advise the options of `stellar server`.
        let daemon = sources.filter { $0.path.contains("StellarDaemon/Configuration/") }.map(\.code).joined()
        var count = 0
        for (path, code) in sources {
            for option in Self.advisedOptions(in: code) {
                count += 1
                guard let entry = Self.readers.first(where: { path.contains($0.path) && $0.option ?? option == option })
                else {
                    #expect(
                        known.contains(option) || daemon.contains("\"\(option.dropFirst(2))\""),
                        "\(path): \(option)"
                    )
                    continue
                }
                for command in entry.commands {
                    let words = command.split(separator: " ").map(String.init) + [option]
                    let problem = Self.problem(in: words + [Self.value]).flatMap { _ in Self.problem(in: words) }
                    #expect(problem == nil, "\(path): sctl \(command) \(option)")
                }
            }
        }
        #expect(count > 50)
    }

    @Test func theChecksFindMistakes() {
        let code =
            #"Remedy("rm", f(a, "b"), "\(a, b).c") + Remedy(arguments: ["ls", "-q"] + more); "To go on, add --yes""#
        #expect(Self.remedies(in: code) == [["rm", "7", "7.c"], ["ls", "-q"]])
        #expect(Self.advisedOptions(in: code) == ["--yes"])
        for line in [
            "volumes mvoe 7", "rollback 7 --at 7", "why 7 7 7", "backups restore 7 --undo --at 7",
        ] {
            #expect(Self.problem(in: line.split(separator: " ").map(String.init)) != nil, "\(line)")
        }
    }

    // MARK: Reading the code

    private static func advisedOptions(in code: String) -> [String] {
        let words = code.split { $0 == " " || $0 == "\n" || $0 == "\"" || $0 == "+" }
        return words.indices.dropFirst(2).filter {
            words[$0].hasPrefix("--") && ["add", "use", "with", "pass"].contains(words[$0 - 1])
                && words[$0 - 2] != "combined"
        }.map { String(words[$0].prefix { $0.isLetter || $0.isNumber || $0 == "-" }) }
    }

    /// The arguments of each `Remedy(…)`. Of an array that is built from several parts, only a leading literal is read.
    private static func remedies(in code: String) -> [[String]] {
        code.split(separator: "Remedy(", omittingEmptySubsequences: false).dropFirst().compactMap { call in
            let list = call.trimmingPrefix("arguments: [")
            // Any other label belongs to another initializer.
            guard list.drop(while: \.isWhitespace).hasPrefix("\"") else { return nil }
            var (arguments, depth) = ([""], 0)
            for character in list {
                if "([{".contains(character) { depth += 1 } else if ")]}".contains(character) { depth -= 1 }
                if depth < 0 { break }
                if character == ",", depth == 0 {
                    arguments.append("")
                } else if !character.isWhitespace {
                    arguments[arguments.count - 1].append(character)
                }
            }
            return arguments.map { argument in
                let text = argument.replacing(/\\\((?:[^()]|\([^()]*\))*\)/, with: value)
                return text.wholeMatch(of: /"([^"]*)"/).map { String($0.1) } ?? value
            }
        }
    }

    // MARK: Asking the parser

    private static func options(of command: any ParsableCommand.Type) -> Set<String> {
        let help = Sctl.helpMessage(for: command, includeHidden: true)
        let own = help.split { !$0.isLetter && !$0.isNumber && $0 != "-" }.filter { $0.hasPrefix("--") }
        return command.configuration.subcommands.reduce(Set(own.map(String.init))) { $0.union(options(of: $1)) }
    }

    /// Why `sctl` rejects a command line; nil if it does not. Values may be missing, because advice can leave them out.
    private static func problem(in line: [String]) -> String? {
        var words = line
        _ = LeadingOptions.extract(from: &words)
        do { words = try ComposeCommandLine.translate(words) { [] } } catch { return error.text }
        switch CommandTopics.find(words) {
        case .help: return nil
        case .unknown(let word, _): return word == "COMMAND" ? nil : "unknown command \(word)"
        case .parse(let path, let arguments):
            guard !arguments.isEmpty else { return nil }
            do {
                _ = try CommandTopics.command(at: path).parseAsRoot(arguments)
                return nil
            } catch {
                let message = Sctl.message(for: error)
                let isAboutValues = ["Missing", "The value", "you must specify", "name the secret as"].contains {
                    message.hasPrefix($0)
                }
                return Sctl.exitCode(for: error) == .success || isAboutValues || path.isEmpty ? nil : message
            }
        }
    }
}
