import StellarCore
import StellarTestKit
import Testing

@Suite struct TextFileTests {
    private static let clean = "# Grüße 🙂\n\nA=1\n"

    @Test(arguments: ["\n", "\r\n", "\r"]) func everyWayToSaveAFileGivesTheSameText(lineEnd: String) throws {
        let text = Self.clean.split(separator: "\n", omittingEmptySubsequences: false).joined(separator: lineEnd)
        let marked = "\u{FEFF}" + text
        let big = marked.utf16.flatMap { [UInt8($0 >> 8), UInt8($0 & 0xFF)] }
        let little = marked.utf16.flatMap { [UInt8($0 & 0xFF), UInt8($0 >> 8)] }
        for saved in [Array(text.utf8), Array(marked.utf8), big, little] {
            try expectEqual(TextFile(saved).validated(), Array(Self.clean.utf8))
        }
    }

    @Test(
        arguments: [
            [0x0D, 0x61, 0xFC, 0x65],  // Windows-1252
            [0x0A, 0x61, 0x00, 0x62, 0x00],  // UTF-16 without a mark
            [0x0A, 0x61, 0xE2, 0x82],  // cut short
            [0xFF, 0xFE, 0x0A, 0x00, 0x61, 0x00, 0x62],  // cut short
            [0xFE, 0xFF, 0x00, 0x0A, 0x00, 0x61, 0xDC, 0x00],  // half of a pair
        ] as [[UInt8]]
    )
    func bytesThatAreNotTextAreRefusedAtTheirPlace(saved: [UInt8]) throws {
        let text = TextFile(saved)
        let error = try #require(throws: JSONSyntaxError.self) { try text.validated() }
        #expect(AppFileErrors(error, in: text.bytes).description.hasPrefix("line 2, column 2: this is not valid UTF-8"))
    }

    @Test func anEmptyFileIsText() throws {
        for saved in [[], [0xEF, 0xBB, 0xBF], [0xFF, 0xFE]] as [[UInt8]] {
            try expectEqual(TextFile(saved).validated(), [])
        }
    }
}
