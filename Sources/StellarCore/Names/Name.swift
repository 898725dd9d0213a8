/// Validates the names of apps, services, endpoints and volumes.
///
/// A name must be a lowercase DNS label (RFC 1123, section 2.1) without consecutive hyphens. App and service names are
/// part of a replica's host name and of its DNS name, `<app>.<service>.<replica>.stellar`.
public enum Name {
    /// The maximum length of a name, in characters. This is the limit for a DNS label (RFC 1035, section 2.3.4).
    public static let maximumLength = 63

    /// Validates a name.
    ///
    /// - Returns: An error message, which suggests a valid name if possible, or `nil` if the name is valid.
    public static func problem(with name: String) -> String? {
        if name.isEmpty { return "the name is empty; use a name such as \"redis\"" }
        if name.utf8.count > maximumLength {
            return "invalid name \(quoted(name)): it has \(name.utf8.count) characters; the limit is \(maximumLength)"
        }
        // containerd does not allow consecutive separators in an identifier.
        let isDoubled = zip(name.utf8, name.utf8.dropFirst()).contains { $0 == dash && $1 == dash }
        guard name.utf8.allSatisfy(isLabelByte), name.utf8.first != dash, name.utf8.last != dash, !isDoubled else {
            let rule =
                isDoubled
                ? "invalid name \(quoted(name)): do not use two hyphens in a row"
                : "invalid name \(quoted(name)): use a-z, 0-9 and hyphens, and do not start or end with a hyphen"
            let fix = suggestion(for: name)
            return fix.isEmpty ? rule : rule + "; did you mean \(quoted(fix))?"
        }
        return nil
    }

    /// Converts `name` to a valid name by lowercasing it and replacing other characters with `-`. The result may be
    /// empty.
    package static func suggestion(for name: String) -> String {
        var bytes: [UInt8] = []
        for scalar in name.lowercased().unicodeScalars {
            let byte = UInt8(exactly: scalar.value) ?? dash
            let fitting = isLabelByte(byte) ? byte : dash
            if fitting != dash || (bytes.last ?? dash) != dash { bytes.append(fitting) }
        }
        bytes = Array(bytes.prefix(maximumLength))
        while bytes.last == dash { bytes.removeLast() }
        return String(decoding: bytes, as: UTF8.self)
    }

    /// Returns whether `name` is a valid host name (RFC 1123, section 2.1), in any case.
    package static func isHostName(_ name: String) -> Bool {
        let labels = name.split(separator: ".", omittingEmptySubsequences: false)
        return name.utf8.count <= 253
            && labels.allSatisfy { label in
                let lower = label.lowercased().utf8
                return !lower.isEmpty && lower.count <= maximumLength && lower.allSatisfy(isLabelByte)
                    && lower.first != dash && lower.last != dash
            }
    }

    /// Returns whether `name` is a valid service alias. The rules are those of a host name, but `_` and `-` may appear
    /// anywhere.
    package static func isAlias(_ name: String) -> Bool {
        name.utf8.count <= 253
            && name.split(separator: ".", omittingEmptySubsequences: false).allSatisfy {
                $0.utf8.count <= maximumLength && isWord($0, marks: "_-")
            }
    }

    /// Returns whether `text` is nonempty and contains only ASCII letters, digits and the characters in `marks`.
    package static func isWord(_ text: some StringProtocol, marks: String) -> Bool {
        !text.isEmpty
            && text.unicodeScalars.allSatisfy { scalar in
                let character = Character(scalar)
                return scalar.isASCII && (character.isLetter || character.isNumber || marks.contains(character))
            }
    }

    private static let dash = UInt8(ascii: "-")

    private static func isLabelByte(_ byte: UInt8) -> Bool {
        switch byte {
        case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "0")...UInt8(ascii: "9"), dash: true
        default: false
        }
    }
}

/// Quotes `text` for an error message, truncating it to 80 characters and escaping control characters.
package func quoted(_ text: some StringProtocol) -> String {
    let limit = 80  // a line on a terminal
    var out = "\""
    for scalar in text.unicodeScalars.prefix(limit) {
        switch scalar {
        case "\"", "\\": out += "\\\(scalar)"
        case _ where scalar.value < 0x20 || (0x7F...0x9F).contains(scalar.value):
            out += "\\u{" + String(scalar.value, radix: 16) + "}"
        default: out.unicodeScalars.append(scalar)
        }
    }
    return out.withoutRemedies + (text.unicodeScalars.count > limit ? "…\"" : "\"")
}
