extension String {
    /// The number of terminal columns that the string occupies. East Asian characters and emoji take two columns, and
    /// combining marks take none (Unicode Standard Annex 11).
    var displayWidth: Int { utf8.allSatisfy { $0 < 0x80 } ? utf8.count : reduce(0) { $0 + $1.displayWidth } }

    /// Returns the longest prefix that fits in the given number of columns.
    func fitting(_ columns: Int) -> String {
        var room = columns
        return String(
            prefix { character in
                room -= character.displayWidth
                return room >= 0
            }
        )
    }
}

extension Character {
    /// The Unicode ranges of wide and fullwidth characters.
    private static let wide: [ClosedRange<UInt32>] = [
        0x1100...0x115F, 0x2E80...0x303E, 0x3041...0xA4CF, 0xA960...0xA97F, 0xAC00...0xD7A3, 0xF900...0xFAFF,
        0xFE10...0xFE19, 0xFE30...0xFE6F, 0xFF01...0xFF60, 0xFFE0...0xFFE6, 0x1B000...0x1B2FF, 0x1F200...0x1F2FF,
        0x20000...0x3FFFD,
    ]

    fileprivate var displayWidth: Int {
        guard let first = unicodeScalars.first, !first.isASCII else { return 1 }
        switch first.properties.generalCategory {
        case .nonspacingMark, .enclosingMark, .format: return 0
        default: break
        }
        let isEmoji = first.properties.isEmojiPresentation || unicodeScalars.contains { $0.value == 0xFE0F }
        return isEmoji || Self.wide.contains { $0.contains(first.value) } ? 2 : 1
    }
}
