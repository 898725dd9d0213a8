import FoundationEssentials
import SeededRandom
import StellarAPI
import StellarCore
import Testing

struct LogLiteralsTests {
    @Test(
        arguments: [
            ("request=999", ["request=999"]), (#"^GET /items/\d+ 500$"#, ["GET /items/"]), ("errors?", ["error"]),
            ("error|warning", ["error", "warning"]), (#"10\.0\.0\.7"#, ["10.0.0.7"]), ("(a|b) failed", [" failed"]),
            ("[a|b]{2,3}cd", ["cd"]), ("(?i)timeout", ["timeout"]), ("KILLED", ["ILLED"]), ("cafe\u{301}", ["caf"]),
            (String(repeating: "x", count: 500), [String(repeating: "x", count: 32)]), ("", nil), ("a|.", nil),
            ("a(?i)b", nil), ("(?x) a b", nil), (#"\x41BC"#, nil), ("[[:alpha:]]x", nil), ("a|b|c|d|e|f|g|h|i", nil),
        ] as [(String, [String]?)]
    )
    func findsTheTextsThatAPatternRequires(pattern: String, texts: [String]?) {
        #expect(LogLiterals(requiredBy: pattern)?.texts.map { String(decoding: $0, as: UTF8.self) } == texts)
    }

    @Test(arguments: 0..<4 as Range<UInt64>) func noMatchLacksTheTexts(seed: UInt64) {
        var random = SplitMix64(seed: seed)
        let letters = ["a", "a", "b", "A", "e", "K", "k", ";", ".", "\u{212A}", "\u{37E}", "\u{301}", "\u{E9}", "]"]
        let syntax = ["?", "*", "+", "{0,1}", "|", "(", "(?:", ")", "(a|b)", "[", "[^", #"\."#, #"\w"#, "^", "(?i)"]
        func text(_ parts: [String], upTo length: Int) -> String {
            (0..<Int.random(in: 1...length, using: &random)).compactMap { _ in parts.randomElement(using: &random) }
                .joined()
        }
        var matches = 0
        for round in 0..<500 {
            let pattern = (round % 4 == 0 ? "(?i)" : "") + text(letters + letters + syntax, upTo: 5)
            guard let literals = LogLiterals(requiredBy: pattern), let regex = try? Regex(pattern) else { continue }
            for _ in 0..<60 {
                let line = text(letters, upTo: 6)
                guard line.firstMatch(of: regex) != nil else { continue }
                matches += 1
                #expect(literals.occur(in: Data(line.utf8)), "\(pattern) in \(line)")
            }
        }
        #expect(matches > 100)
    }

    @Test(arguments: [false, true]) func findsWhatANaiveSearchFinds(ignoresCase: Bool) throws {
        var random = SplitMix64(seed: 1)
        func text(_ lengths: ClosedRange<Int>) -> String {
            let length = Int.random(in: lengths, using: &random)
            return String((0..<length).compactMap { _ in "aabAB@`".randomElement(using: &random) })
        }
        for _ in 0..<200 {
            let wanted = text(1...4)
            let literals = try #require(LogLiterals([Array(wanted.utf8)], ignoresCase: ignoresCase))
            for _ in 0..<20 {
                let line = text(0...30)
                let isFound = ignoresCase ? line.lowercased().contains(wanted.lowercased()) : line.contains(wanted)
                #expect(literals.occur(in: Data(line.utf8)) == isFound, "\(wanted) in \(line)")
            }
        }
    }

    @Test(arguments: [[0], [257], [200, 57], Array(repeating: 1, count: 9)]) func aRequestHasLimits(sizes: [Int]) {
        var request = ReplicaLogsRequest()
        request.searchTexts = sizes.map { Data(repeating: 97, count: $0) }
        #expect(throws: StellarError.self) { try LogLiterals(of: request) }
    }
}
