import FoundationEssentials
import StellarTestKit
import Testing

@testable import StellarCore

/// Checks the JSON app files in the documentation.
///
/// The defaults and limits in the reference come from the schema, whose descriptions interpolate the constants.
@Suite struct AppFileDocumentTests {
    static func file(_ path: String) throws -> String {
        try String(contentsOfFile: Checkout.path(path), encoding: .utf8)
    }

    /// Returns the JSON code blocks of a Markdown document.
    static func blocks(_ text: String) -> [String] {
        text.split(separator: "```json", omittingEmptySubsequences: false).dropFirst().compactMap { part in
            guard let line = part.firstIndex(of: "\n") else { return nil }
            return part[line...].split(separator: "```").first.map(String.init)
        }
    }

    /// Returns the JSON app files in the README and in all Markdown files under Docs.
    static func examples() throws -> [(document: String, text: String)] {
        let paths = try FileManager.default.subpathsOfDirectory(atPath: Checkout.path("Docs"))
        let documents = ["README.md"] + paths.filter { $0.hasSuffix(".md") }.sorted().map { "Docs/\($0)" }
        var examples: [(document: String, text: String)] = []
        for document in documents {
            for block in blocks(try file(document)) where block.contains("\"services\"") {
                examples.append((document, block))
            }
        }
        return examples
    }

    @Test func everyExampleIsAValidApp() throws {
        for example in try Self.examples() {
            do {
                let app = try AppFile.parse(example.text)
                let encoded = try AppFile.parse(AppFile.encode(app))
                #expect(encoded == app, "\(example.document)")
            } catch {
                Issue.record("\(example.document): \(error)")
            }
        }
    }

    @Test func theCompatibilityPageShowsTheOriginalExample() throws {
        let original = try AppFile.parse(Self.file("Examples/example.conf"))
        let examples = try Self.examples().filter { $0.document == "Docs/Reference/Compatibility.md" }
        let apps = try examples.map { try AppFile.parse($0.text) }
        #expect(apps.contains(original))
    }

    @Test func durationsAreDescribedWithoutTrailingZeroUnits() {
        let seconds = [0, 30, 90, 600, 3600, 5400]
        let texts = seconds.map { AppSchema.text(Duration.seconds($0)) }
        #expect(texts == ["`0s`", "`30s`", "`1m30s`", "`10m`", "`1h`", "`1h30m`"])
    }
}
