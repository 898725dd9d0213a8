/// Generates the ECMA-48 escape sequences that replace one frame with the next. It does no I/O.
struct TerminalPainter {
    static let hideCursor = "\u{1B}[?25l"
    static let showCursor = "\u{1B}[?25h"

    private var drawn = 0

    /// Returns the output that overwrites the previous frame with `lines` and leaves the cursor below them.
    ///
    /// `text` is printed above the frame, and later frames do not overwrite it.
    mutating func paint(_ lines: [String], below text: [String] = []) -> String {
        var out = drawn > 0 ? "\u{1B}[\(drawn)A" : ""
        // Erase from the second column. From the top left corner, tmux would save the old frame in its scrollback.
        if !text.isEmpty { out += "\r \u{1B}[J\r" + text.map { $0 + "\n" }.joined() }
        for line in lines { out += "\r\(line)\u{1B}[K\n" }
        // Erase any remaining lines of a taller previous frame.
        out += "\r\u{1B}[J"
        drawn = lines.count
        return out
    }
}
