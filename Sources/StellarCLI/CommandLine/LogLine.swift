/// Formats log lines for stderr in the style of the original Stellar's logger.
enum LogLine {
    /// Returns `FATA[0000] …` for a terminal, and `level=fatal msg="…"` otherwise.
    static func fatal(_ message: String, terminal: Bool) -> String {
        terminal ? "FATA[0000] \(message.singleLine)" : "level=fatal msg=\(quoted(message))"
    }

    static func debug(_ message: String, terminal: Bool) -> String {
        terminal ? "DEBU[0000] \(message.singleLine)" : "level=debug msg=\(quoted(message))"
    }

    /// Wraps `text` in double quotes, escaping quotes, backslashes and line breaks.
    private static func quoted(_ text: String) -> String {
        var out = "\""
        for scalar in text.unicodeScalars {
            switch scalar {
            case "\"": out += "\\\""
            case "\\": out += "\\\\"
            case "\n": out += "\\n"
            case "\t": out += "\\t"
            case "\r": out += "\\r"
            default: out.unicodeScalars.append(scalar.isControl ? "\u{FFFD}" : scalar)
            }
        }
        return out + "\""
    }
}

extension String {
    /// The string on a single line, with control characters replaced. This keeps untrusted text from a container or a
    /// peer from moving the cursor or changing the terminal's colours.
    var singleLine: String {
        guard unicodeScalars.contains(where: \.isControl) else { return self }
        var out = String.UnicodeScalarView()
        for scalar in unicodeScalars {
            switch scalar {
            case "\n", "\t", "\r": out.append(" ")
            default: out.append(scalar.isControl ? "\u{FFFD}" : scalar)
            }
        }
        return String(out)
    }
}

extension Unicode.Scalar {
    /// Whether this is a C0, DEL or C1 control character, or a bidirectional control (Unicode Standard Annex 9) that
    /// could make a line display misleadingly.
    var isControl: Bool {
        value < 0x20 || (0x7F...0x9F).contains(value) || (0x202A...0x202E).contains(value)
            || (0x2066...0x2069).contains(value)
    }
}
