/// Parses and formats human-readable byte counts, such as `952 MB` or `256MiB`.
package enum HumanSize {
    private static let units = ["B", "kB", "MB", "GB", "TB", "PB", "EB"]

    /// Formats a size in decimal units, such as `9 B`, `952 MB` or `1.0 GB`.
    ///
    /// Values below 10 have one decimal place, except in bytes. As in the original Stellar, the unit is chosen before
    /// rounding, so a size just under 1 GB is `1000 MB`.
    package static func format(_ bytes: UInt64) -> String {
        guard bytes >= 10 else { return "\(bytes) B" }
        var unit = 0
        var divisor: UInt64 = 1
        while unit < units.count - 1, bytes / divisor >= 1000 {
            divisor *= 1000
            unit += 1
        }
        // Tenths, rounded half up.
        let (quotient, remainder) = bytes.quotientAndRemainder(dividingBy: divisor)
        let tenths = quotient * 10 + (divisor == 1 ? 0 : (remainder * 10 + divisor / 2) / divisor)
        if tenths < 100 { return "\(tenths / 10).\(tenths % 10) \(units[unit])" }
        let whole = quotient + (remainder >= (divisor + 1) / 2 && divisor > 1 ? 1 : 0)
        return "\(whole) \(units[unit])"
    }

    /// An error in the syntax of a size.
    package struct ParseError: Error, Sendable, Hashable, CustomStringConvertible {
        /// A message that quotes the input and explains how to fix it.
        package let description: String
    }

    /// Parses a size such as `1048576`, `256MB`, `1GiB` or `1.5 GB`, and returns bytes.
    ///
    /// Units are case-insensitive: `B`, the decimal `kB` to `TB`, and the binary `KiB` to `TiB`. A bare prefix such as
    /// `M` is rejected, because tools disagree on whether it is decimal or binary.
    ///
    /// - Throws: ``ParseError`` if `text` is not a valid size.
    package static func parse(_ text: String) throws(ParseError) -> UInt64 {
        let number = text.prefix { $0.isASCII && ($0.isNumber || $0 == ".") }
        let unit = text.dropFirst(number.count).drop { $0 == " " }.lowercased()
        let wrong = "invalid size \(quoted(text)): use a size such as \"256MB\" or \"1GiB\""
        guard let factor = factors[unit] else {
            if ["k", "m", "g", "t", "ki", "mi", "gi", "ti"].contains(unit), !number.isEmpty {
                let letter = unit.prefix(1).uppercased()
                throw ParseError(
                    description: "the unit of \(quoted(text)) is ambiguous; write \"\(number)\(letter)B\" (1000) or "
                        + "\"\(number)\(letter)iB\" (1024)"
                )
            }
            throw ParseError(description: wrong)
        }
        guard let value = ExactDecimal(String(number)) else { throw ParseError(description: wrong) }
        guard let bytes = value.integer(times: factor) else {
            throw ParseError(description: "invalid size \(quoted(text)): use a whole number of bytes below 2^63")
        }
        return bytes
    }

    private static let factors: [String: UInt64] = [
        "": 1, "b": 1,
        "kb": 1_000, "mb": 1_000_000, "gb": 1_000_000_000, "tb": 1_000_000_000_000,
        "kib": 1 << 10, "mib": 1 << 20, "gib": 1 << 30, "tib": 1 << 40,
    ]
}
