import StellarCompose
import StellarCore
import StellarTestKit
import StellarYAML
import Testing

@Suite("Reading YAML")
struct YAMLReaderTests {
    private func json(_ yaml: String) throws -> String {
        try YAMLReader.read(Array(yaml.utf8), maximumSize: 1 << 20).text(indented: false)
    }

    /// Returns the error as `line L, column C: message`, or an empty string if there is none.
    private func error(_ bytes: some Sequence<UInt8>, maximumSize: Int = 8 << 20) -> String {
        do {
            _ = try YAMLReader.read(Array(bytes), maximumSize: maximumSize)
            return ""
        } catch {
            return AppFileErrors(error, in: Array(bytes)).description
        }
    }

    @Test(arguments: [
        ("[1, -2.50, true, False, ~, null]", "[1,-2.50,true,false,null,null]"),
        ("[no, on, 22:22, 0755, 1.2.3, '1', \"true\", !!str 2]", #"["no","on","22:22","0755","1.2.3","1","true","2"]"#),
        ("a:\nb: |\n  x\n  y\n", #"{"a":null,"b":"x\ny\n"}"#),
        ("---\n# comment\n80: &p [a]\nb: *p\n...\n", #"{"80":["a"],"b":["a"]}"#),
        ("- &a {x: 1, y: 1}\n- {y: 2, <<: [*a, {x: 3, z: 3}]}", #"[{"x":1,"y":1},{"y":2,"x":1,"z":3}]"#),
        ("'<<': 1", #"{"<<":1}"#),
    ])
    func values(_ yaml: String, _ expected: String) throws {
        try expectEqual(json(yaml).filter { $0 != " " && $0 != "\n" }, expected)
    }

    @Test(arguments: [
        ("", "line 1, column 1: the document is empty"),
        ("a: 1\nb: 2\na: 3", "line 3, column 1: the key \"a\" is given twice"),
        ("é: 🙂\r\nü: {ß: 1, ß: 2}", "line 2, column 11: the key"),
        ("a:\n\tb: 1", "line 2, column 1: invalid YAML: indent with spaces"),
        ("a: b: c", "line 1, column 5: invalid YAML"),
        ("a: \u{1}", "line 1, column 4: invalid YAML"),
        ("a: &x [*x]", "line 1, column 8: the anchor \"x\" must be defined"),
        ("a: !env X", "line 1, column 4: the YAML tag \"!env\""),
        ("<<: 1", "line 1, column 5: << needs a mapping"),
        ("[a]: 1", "line 1, column 1: a key must be a string"),
        ("a: 1\n---\nb: 2", "line 2, column 1: a file can contain only one"),
    ])
    func errors(_ yaml: String, _ expected: String) {
        #expect(error(yaml.utf8).hasPrefix(expected), "\(error(yaml.utf8))")
    }

    @Test func refusesAliasBombs() {
        let levels = (1...30).map { "- &a\($0) [*a\($0 - 1), *a\($0 - 1), *a\($0 - 1)]\n" }
        #expect(error(("- &a0 []\n" + levels.joined()).utf8).contains("expands to more than"))
        let longText = "- &a \(String(repeating: "x", count: 100_000))\n" + String(repeating: "- *a\n", count: 100)
        #expect(error(longText.utf8).contains("expands to more than"))
    }

    @Test func refusesDeepNesting() {
        #expect(error(String(repeating: "[", count: 100_000).utf8).contains("nested more than"))
        let throughAliases = "- &a0 []\n" + (1...100).map { "- &a\($0) [*a\($0 - 1)]\n" }.joined()
        #expect(error(throughAliases.utf8).contains("nested more than"))
        #expect(error((String(repeating: "[", count: 64) + String(repeating: "]", count: 64)).utf8) == "")
    }

    @Test func refusesLargeFiles() {
        #expect(error("# a long comment\na: 1".utf8, maximumSize: 10).contains("larger than the limit"))
    }
}
