import StellarCompose
import StellarCore
import StellarTestKit
import Testing

/// Files as editors and shells save them.
@Suite struct SavedFileTests {
    private static let files = [
        "compose.yaml": """
        name: shop
        include: [db.yaml]
        services:
          web:
            image: x
            env_file: web.env
            environment: {PASSWORD: $PASSWORD}
            command: |
              sh -c 'one
              two'
        """,
        "db.yaml": "# The database\nservices:\n  db: {image: x}\n",
        ".env": "# A comment\nPASSWORD=Grüße\u{A0}\n",
        "web.env": "KEY=\"one\ntwo\"\nOTHER=2\n",
        "app.json": "{\n\"name\": \"shop\", \"services\": [{\"name\": \"web\", \"image\": \"x\"}]}\n",
    ]

    private func load(_ names: [String], saving save: (_ name: String, String) -> [UInt8]) async throws -> App {
        let saved = Self.files.map { ($0, save($0, $1)) }
        return try await TemporaryDirectory.with { directory in
            for (name, bytes) in saved { try TemporaryDirectory.write(bytes, to: "\(directory)/\(name)") }
            return try ComposeProject(directory: directory, options: .init(files: names, variables: [:])).app
        }
    }

    @Test(arguments: [[], ["compose.yaml"], ["app.json"]], ["\n", "\r\n", "\r"])
    func theEncodingAndTheLineEndsDoNotChangeTheApp(names: [String], lineEnd: String) async throws {
        let clean = try await load(names) { Array($1.utf8) }
        func marked(_ text: String) -> String { "\u{FEFF}" + text.replacing("\n", with: lineEnd) }
        try await expectEqual(load(names) { Array(marked($1).utf8) }, clean)
        try await expectEqual(load(names) { marked($1).utf16.flatMap { [UInt8($0 & 0xFF), UInt8($0 >> 8)] } }, clean)
    }

    @Test func aSecretInAVariableIsTextUnlessAnEarlierReleaseStoredIt() {
        let marked = "\u{FEFF}Grüße\r\n\r\n"
        for saved in [Array(marked.utf8), marked.utf16.flatMap { [UInt8($0 & 0xFF), UInt8($0 >> 8)] }] {
            #expect(Secret.variable(from: saved, version: "1" + Secret.textMark) == Array("Grüße".utf8))
        }
        #expect(Secret.variable(from: Array(marked.utf8), version: "1") == Array(marked.utf8))
    }

    @Test func aValueLosesATrailingNoBreakSpace() async throws {
        let app = try await load([]) { Array($1.utf8) }
        #expect(Set(app.service(named: "web")?.process.env ?? []) == ["PASSWORD=Grüße", "KEY=one\ntwo", "OTHER=2"])
    }

    @Test(arguments: ["compose.yaml", "db.yaml", ".env", "web.env", "app.json"])
    func anotherEncodingIsRefusedWithItsFileAndLine(damaged: String) async {
        let error = await #expect(throws: ComposeError.self) {
            try await load(damaged == "app.json" ? [damaged] : []) { name, text in
                name == damaged ? Array("\n#Gr".utf8) + [0xFC] + text.utf8 : Array(text.utf8)
            }
        }
        #expect(error?.description.contains("\(damaged):2:4: this is not valid UTF-8") == true, "\(error as Any)")
    }
}
