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

    /// Like ``singleLine``, but keeps line feeds and tabs.
    var withoutControls: String {
        guard unicodeScalars.contains(where: { $0.isControl && $0 != "\n" }) else { return self }
        var out: String.UnicodeScalarView = String.UnicodeScalarView()
        for scalar in unicodeScalars where scalar != "\r" {
            out.append(scalar.isControl && scalar != "\n" && scalar != "\t" ? "\u{FFFD}" : scalar)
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
