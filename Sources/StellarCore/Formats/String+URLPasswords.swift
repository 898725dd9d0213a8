extension String {
    /// The text with `xxxxx` in place of the password of each URL in it (RFC 3986, section 3.2.1).
    ///
    /// A password that is only a `secret://NAME` reference stays. Passwords often contain an unescaped `/` or `@`, so a
    /// password extends to the last `@` before any white space or quote.
    package var maskingURLPasswords: String {
        var rest = Array(utf8)[...]
        var result: [UInt8] = []
        while let separator = rest.firstRange(of: "://".utf8) {
            result += rest[..<separator.upperBound]
            rest = rest[separator.upperBound...]
            // Check for a colon first. Searching to the end of every URL without one would take quadratic time.
            guard rest.first(where: ":/".utf8.contains) == UInt8(ascii: ":") else { continue }
            let url = rest.prefix { $0 > 0x20 && $0 != UInt8(ascii: "\"") }
            guard let at = url.lastIndex(of: UInt8(ascii: "@")) else {
                result += url
                rest = rest[url.endIndex...]
                continue
            }
            let user = url[..<at].prefix { !":/".utf8.contains($0) }
            guard rest[user.endIndex] == UInt8(ascii: ":") else { continue }
            let password = String(decoding: url[(user.endIndex + 1)..<at], as: UTF8.self)
            let isReference = Secret.expand(password) { _ in [] }.isEmpty
            result += user + Array(":\(isReference ? password : "xxxxx")".utf8)
            rest = rest[at...]
        }
        return String(decoding: result + rest, as: UTF8.self)
    }
}
