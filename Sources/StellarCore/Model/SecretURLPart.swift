/// The part of a URL that a `secret://` reference is in (RFC 3986, section 3).
///
/// Values are inserted as they are, so a character that ends the part would change the meaning of the URL.
enum SecretURLPart: Hashable {
    /// A user name that a password follows.
    case user
    /// A password, or all that comes before the `@`.
    case password
    case path
    /// The value of a query parameter.
    case parameter
    /// A host, a whole query, or the end of the URL. Such a value may have several parts itself.
    case open

    /// Stands for a reference while the text around it is examined. It is not valid in UTF-8.
    private static let placeholder: UInt8 = 0xFF

    /// The references of a variable's value, each with its part; nil for one that is not in a URL.
    static func uses(in text: String) -> [(name: String, part: SecretURLPart?)] {
        var names: [String] = []
        let template: [UInt8] = Secret.expand(text) { name in
            names.append(name)
            return [placeholder]
        }
        guard !names.isEmpty else { return [] }
        var parts: [SecretURLPart?] = []
        // SQL Server and others put plain settings after a semicolon.
        for word in template.split(whereSeparator: { $0 <= 0x20 || "\"';".utf8.contains($0) }) {
            var rest: ArraySlice<UInt8> = word
            var isURL: Bool = false
            while !rest.isEmpty {
                let next: Range<Int>? = rest.firstRange(of: "://".utf8)
                let piece: ArraySlice<UInt8> = rest[..<(next?.lowerBound ?? rest.endIndex)]
                if isURL {
                    parts += Self.parts(of: piece)
                } else {
                    for byte in piece where byte == placeholder { parts.append(nil) }
                }
                rest = rest[(next?.upperBound ?? rest.endIndex)...]
                isURL = true
            }
        }
        return zip(names, parts).map { (name: $0, part: $1) }
    }

    /// The part of each placeholder in the text after a URL's `://`.
    private static func parts(of url: ArraySlice<UInt8>) -> [SecretURLPart?] {
        let pathStart: Int = url.firstIndex(where: { "/?#".utf8.contains($0) }) ?? url.endIndex
        let queryStart: Int = url.firstIndex(where: { "?#".utf8.contains($0) }) ?? url.endIndex
        let userEnd: Int = url[..<pathStart].lastIndex(of: UInt8(ascii: "@")) ?? url.startIndex
        let colon: Int = url[..<userEnd].firstIndex(of: UInt8(ascii: ":")) ?? url.startIndex
        var parts: [SecretURLPart?] = []
        var isInValue: Bool = false
        for index in url.indices {
            if index > queryStart, "=&".utf8.contains(url[index]) { isInValue = url[index] == UInt8(ascii: "=") }
            guard url[index] == placeholder else { continue }
            if index < userEnd {
                parts.append(index < colon ? .user : .password)
            } else if index > queryStart {
                parts.append(isInValue ? .parameter : .open)
            } else {
                parts.append(index > pathStart && index < url.endIndex - 1 ? .path : .open)
            }
        }
        return parts
    }

    /// The punctuation that keeps its meaning in this part; nil if a value can be anything.
    var punctuation: String? {
        switch self {
        case .user: "-._~!$&'()*+,;="
        case .password: "-._~!$&'()*+,;=:"
        case .path: "-._~!$&'()*+,;=:@/"
        case .parameter: "-._~!$'()*,=:@/?"
        case .open: nil
        }
    }

    /// Whether a value leaves the URL intact.
    ///
    /// - Parameter mayBeEncoded: whether to accept escapes such as `%40`.
    func accepts(_ value: [UInt8], mayBeEncoded: Bool) -> Bool {
        guard let punctuation else { return true }
        return value.indices.allSatisfy { index in
            let byte: UInt8 = value[index]
            guard byte == UInt8(ascii: "%") else {
                return byte.isASCIILetterCode || byte.isASCIIDigitCode || punctuation.utf8.contains(byte)
            }
            let digits: ArraySlice<UInt8> = value[(index + 1)...].prefix(2)
            return mayBeEncoded && digits.count == 2 && digits.allSatisfy { "0123456789abcdefABCDEF".utf8.contains($0) }
        }
    }
}

extension App {
    /// A message for each secret whose value would break a URL that it is put into. No message reveals any of the value.
    ///
    /// - Parameter value: returns a secret's value; nil to skip that secret.
    package func secretsThatBreakURLs(value: (_ name: String) -> [UInt8]?) -> [String] {
        // A URL's reader decodes `%40`, so a program that gets the same secret directly would have another password.
        var direct: Set<String> = Set(services.flatMap(\.secrets).map(\.name))
        var places: [String: [SecretURLPart: String]] = [:]
        for service in services {
            for entry in service.process.env + service.preStart.flatMap(\.env) {
                for use in SecretURLPart.uses(in: entry) {
                    guard let part = use.part else {
                        direct.insert(use.name)
                        continue
                    }
                    guard places[use.name]?[part] == nil else { continue }
                    let variable: String = String(entry.prefix { $0 != "=" })
                    places[use.name, default: [:]][part] = "\(quoted(variable)) of \(name).\(service.name)"
                }
            }
        }
        var problems: [String] = []
        for (secret, parts) in places.sorted(by: { $0.key < $1.key }) {
            guard let bytes = value(secret).map(Secret.text) else { continue }
            let isDirect: Bool = direct.contains(secret)
            let broken: [SecretURLPart: String] = parts.filter { !$0.key.accepts(bytes, mayBeEncoded: !isDirect) }
            guard let place = broken.values.min() else { continue }
            let encoded: String =
                isDirect ? "give the URL a second secret with the percent-encoded value" : "percent-encode it"
            problems.append(
                "the value of secret \(name).\(secret) would break the URL in \(place). Choose a value with only letters, "
                    + "digits and \"-._~\", or \(encoded), such as %40 for @ and %25 for %"
            )
        }
        return problems
    }
}
