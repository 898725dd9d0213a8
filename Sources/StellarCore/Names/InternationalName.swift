/// Converts internationalized host names to ASCII (RFC 5890). For example, `bücher.example` becomes
/// `xn--bcher-kva.example`.
enum InternationalName {
    /// Returns the ASCII form of `name`, or `nil` if it is not a valid host name.
    static func ascii(_ name: String) -> String? {
        let labels = name.lowercased().split(separator: ".", omittingEmptySubsequences: false)
        let encoded = labels.map { label in
            label.utf8.allSatisfy { $0 < 0x80 } ? String(label) : punycode(label.unicodeScalars).map { "xn--\($0)" }
        }
        guard !encoded.contains(nil) else { return nil }
        let ascii = encoded.compactMap { $0 }.joined(separator: ".")
        return Name.isHostName(ascii) ? ascii : nil
    }

    /// The parameters of RFC 3492, section 5.
    private static let (base, low, high, skew, damp, firstBias, firstCode) = (36, 1, 26, 38, 700, 72, 128)

    /// Encodes a label as Punycode (RFC 3492, section 6.3).
    private static func punycode(_ scalars: Substring.UnicodeScalarView) -> String? {
        let codes = scalars.map { Int($0.value) }
        // The algorithm is quadratic in the label's length.
        guard codes.count <= Name.maximumLength else { return nil }
        let isName = scalars.allSatisfy { scalar in
            let properties = scalar.properties
            return scalar == "-" || properties.isAlphabetic || properties.numericType == .decimal
                || properties.generalCategory == .nonspacingMark
        }
        guard isName else { return nil }
        var output = codes.filter { $0 < firstCode }.map { UInt8($0) }
        let plain = output.count
        if plain > 0 { output.append(UInt8(ascii: "-")) }
        var (code, delta, bias, handled) = (firstCode, 0, firstBias, plain)
        while handled < codes.count {
            guard let next = codes.filter({ $0 >= code }).min() else { return nil }
            delta += (next - code) * (handled + 1)
            code = next
            for other in codes {
                if other < code { delta += 1 }
                guard other == code else { continue }
                append(delta, bias, to: &output)
                bias = adapted(delta, isFirst: handled == plain, count: handled + 1)
                (delta, handled) = (0, handled + 1)
            }
            (delta, code) = (delta + 1, code + 1)
        }
        return String(decoding: output, as: UTF8.self)
    }

    /// Appends `delta` as a generalized variable-length integer (RFC 3492, section 3.3).
    private static func append(_ delta: Int, _ bias: Int, to output: inout [UInt8]) {
        var (rest, position) = (delta, base)
        while true {
            let threshold = min(max(position - bias, low), high)
            guard rest >= threshold else { break }
            output.append(digit(threshold + (rest - threshold) % (base - threshold)))
            (rest, position) = ((rest - threshold) / (base - threshold), position + base)
        }
        output.append(digit(rest))
    }

    private static func digit(_ value: Int) -> UInt8 {
        value < 26 ? UInt8(ascii: "a") + UInt8(value) : UInt8(ascii: "0") + UInt8(value - 26)
    }

    private static func adapted(_ delta: Int, isFirst: Bool, count: Int) -> Int {
        var delta = isFirst ? delta / damp : delta / 2
        delta += delta / count
        var steps = 0
        while delta > (base - low) * high / 2 { (delta, steps) = (delta / (base - low), steps + base) }
        return steps + (base - low + 1) * delta / (delta + skew)
    }
}
