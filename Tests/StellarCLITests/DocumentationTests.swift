import ArgumentParser
import FoundationEssentials
import StellarTestKit
import Testing

@testable import StellarCLI

/// Checks the links and the `sctl` commands of every Markdown page. `GuideTests` also runs the commands that work in a lab.
@Suite struct DocumentationTests {
    private static let root = Checkout.path("")

    private static func pages() throws -> [String] {
        let files = FileManager.default
        let nested = try ["Docs", "Examples"].flatMap { directory in
            try files.subpathsOfDirectory(atPath: root + directory).map { "\(directory)/\($0)" }
        }
        return try (files.contentsOfDirectory(atPath: root) + nested).filter { $0.hasSuffix(".md") }.sorted()
    }

    /// The lines of a page, divided into text and code blocks. A block's first line is its language.
    private static func read(_ path: String) throws -> (text: [Substring], blocks: [[Substring]]) {
        let parts = try String(contentsOfFile: path, encoding: .utf8)
            .split(separator: "```", omittingEmptySubsequences: false).enumerated()
        let text = parts.filter { $0.offset.isMultiple(of: 2) }.flatMap { $0.element.split(separator: "\n") }
        let blocks = parts.filter { !$0.offset.isMultiple(of: 2) }.map { part in
            part.element.replacing("\\\n", with: " ").split(separator: "\n", omittingEmptySubsequences: false)
        }
        return (text, blocks)
    }

    /// The anchors that GitHub generates for the headings of a page.
    private static func anchors(in path: String) throws -> [String] {
        try read(path).text.filter { $0.hasPrefix("#") }.map { heading in
            let title = heading.drop { $0 == "#" }.dropFirst().lowercased()
            return title.filter { $0.isLetter || $0.isNumber || " -_".contains($0) }.replacing(" ", with: "-")
        }
    }

    private static func links(in page: String) throws -> [(path: String, anchor: String?)] {
        let targets = try read(root + page).text.filter { $0.contains("](") }
            .flatMap { $0.matches(of: /\]\(([^)# ]*)(?:#([^) ]*))?\)/) }
        let directory = URL(filePath: root + page).deletingLastPathComponent()
        return targets.filter { !$0.1.contains(":") }.map { link in
            let path = link.1.isEmpty ? root + page : directory.appending(path: link.1).standardized.path
            return (path, link.2.map(String.init))
        }
    }

    @Test func linksResolve() throws {
        var anchors: [String: [String]] = [:]
        for page in try Self.pages() {
            for (path, anchor) in try Self.links(in: page) {
                let exists = FileManager.default.fileExists(atPath: path)
                #expect(exists, "\(page) links to \(path)")
                guard exists, let anchor else { continue }
                anchors[path] = try anchors[path] ?? Self.anchors(in: path)
                let hasHeading = anchors[path]?.contains(anchor) == true
                #expect(hasHeading, "\(page) links to \(path)#\(anchor)")
            }
        }
    }

    @Test func indexListsEveryPage() throws {
        let listed = try Self.links(in: "Docs/README.md").map(\.path) + [Self.root + "Docs/README.md"]
        let missing = try Self.pages().filter { $0.hasPrefix("Docs/") && !listed.contains(Self.root + $0) }
        #expect(missing == [])
    }

    @Test func indexListsEveryExample() throws {
        let listed = try Self.links(in: "Examples/README.md").map(\.path)
        let pages = try Self.pages().filter { $0.wholeMatch(of: #/Examples/[^/]+/README\.md/#) != nil }
        #expect(!pages.isEmpty)
        #expect(pages.filter { !listed.contains(Self.root + $0) } == [])
    }

    @Test func commandsUseExistingSubcommandsAndOptions() throws {
        var count = 0
        for page in try Self.pages() where page != "CHANGELOG.md" {
            let (text, blocks) = try Self.read(Self.root + page)
            let inline = text.flatMap { $0.split(separator: "`") }.filter { $0.hasPrefix("sctl ") }
            let lines = blocks.flatMap { block in
                block.filter { block[0] == "sh" || $0.prefixMatch(of: #/\$|\s{0,8}sctl\s/#) != nil }
            }
            for line in inline + lines where line.contains("sctl ") {
                for command in line.matches(of: /(?:^\s*|[$>|;&] |\$\()sctl ([^|;&#<>()'"]*)/) {
                    let words = command.1.split(separator: " ").prefix { $0 != "--" }.map(String.init)
                    #expect(Self.problem(in: words) == nil, "\(page): \(line)")
                    count += 1
                }
            }
        }
        #expect(count > 200)
        #expect(Self.problem(in: ["volumes", "mvoe"]) == "mvoe")
        #expect(Self.problem(in: ["deploy", "--dry"]) == "--dry")
        #expect(Self.problem(in: ["exec", "--user", "postgres", "db", "pg_restore", "--clean"]) == nil)
        #expect(Self.problem(in: ["exec", "--clean", "db", "pg_restore"]) == "--clean")
    }

    /// The first word of a command line that is not a known subcommand or long option.
    private static func problem(in words: [String]) -> String? {
        switch CommandTopics.find(words) {
        case .help: return nil
        case .unknown(let word, _): return word.first?.isLowercase == true ? word : nil
        case .parse(let path, let arguments):
            let options = arguments.filter { $0.hasPrefix("--") }.map { $0.prefix { $0 != "=" } }
            guard !options.isEmpty else { return nil }
            let command = CommandTopics.command(at: path)
            // Only the parser knows where the options of the container's command begin.
            if path == ["exec"] || path == ["run"], (try? command.parseAsRoot(arguments)) != nil { return nil }
            let help = Sctl.helpMessage(for: command, includeHidden: true)
            let known = help.split { !$0.isLetter && !$0.isNumber && $0 != "-" }
            return options.first { !known.contains($0) }.map(String.init)
        }
    }
}
