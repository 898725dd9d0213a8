/// A file that a person has saved, as UTF-8 with `\n` line ends and without a byte order mark. The parsers expect only that.
///
/// A byte order mark selects UTF-16, which Windows PowerShell writes. Nothing else is guessed.
package struct TextFile: Sendable {
    /// The text, up to the first byte that is not valid. The offsets of errors refer to these bytes.
    package private(set) var bytes: [UInt8] = []
    private var isValid: Bool = true

    package init(_ saved: [UInt8]) {
        bytes.reserveCapacity(saved.count)
        switch saved.prefix(2) {
        case [0xFF, 0xFE]: append(Self.pairs(of: saved).map(\.byteSwapped), in: UTF16.self)
        case [0xFE, 0xFF]: append(Self.pairs(of: saved), in: UTF16.self)
        default: append(saved, in: UTF8.self)
        }
        bytes.trimPrefix("\u{FEFF}".utf8)
        // No text has a zero byte, but UTF-16 without a byte order mark is full of them.
        guard let zero = bytes.firstIndex(of: 0) else { return }
        bytes.removeSubrange(zero...)
        isValid = false
    }

    /// Returns ``bytes`` if they are the whole file.
    package func validated() throws(JSONSyntaxError) -> [UInt8] {
        guard !isValid else { return bytes }
        throw JSONSyntaxError(message: "this is not valid UTF-8 text; save the file as UTF-8", offset: bytes.count)
    }

    private mutating func append<Encoding: Unicode.Encoding>(_ units: [Encoding.CodeUnit], in encoding: Encoding.Type) {
        var previous: UInt8 = 0
        let hasFailed: Bool = transcode(units.makeIterator(), from: encoding, to: UTF8.self, stoppingOnError: true) {
            if $0 != 0x0A || previous != 0x0D { bytes.append($0 == 0x0D ? 0x0A : $0) }
            previous = $0
        }
        isValid = !hasFailed
    }

    /// Big-endian code units. A last byte without a partner becomes a zero, which is refused.
    private static func pairs(of saved: [UInt8]) -> [UInt16] {
        stride(from: 0, to: saved.count, by: 2).map {
            $0 + 1 < saved.count ? UInt16(saved[$0]) << 8 | UInt16(saved[$0 + 1]) : 0
        }
    }
}
