/// A reference to a container image, in the form `domain/path:tag@digest`.
///
/// The syntax is that of the `reference` package of the CNCF Distribution project. Missing parts get Docker's defaults,
/// so `redis` becomes `docker.io/library/redis:latest`.
public struct ImageReference: Sendable, Hashable, LosslessStringConvertible {
    /// The registry's host and optional port, such as `docker.io`, `localhost:5000` or `[::1]:5000`.
    public let domain: String
    /// The repository within the registry, such as `library/redis`.
    public let path: String
    /// The tag. It defaults to `latest`, and is `nil` only if the reference has a digest and no tag.
    public let tag: String?
    /// The digest, such as `sha256:` followed by 64 hexadecimal digits. If present, it takes precedence over the tag.
    public let digest: String?

    /// The registry that is used if a reference does not name one.
    public static let defaultDomain = "docker.io"
    /// The maximum length of `domain/path`, in characters.
    public static let maximumNameLength = 255
    /// The maximum length of a tag, in characters.
    public static let maximumTagLength = 128

    /// An error in the syntax of an image reference.
    public struct ParseError: Error, Sendable, Hashable, CustomStringConvertible {
        /// A message that quotes the input and explains the problem.
        public let description: String
    }

    /// Parses an image reference, or returns `nil`. Use ``parse(_:)`` to get an error message.
    public init?(_ description: String) {
        guard let reference = try? Self.parse(description) else { return nil }
        self = reference
    }

    private init(domain: String, path: String, tag: String?, digest: String?) {
        self.domain = domain
        self.path = path
        self.tag = tag
        self.digest = digest
    }

    /// Returns the reference pinned to a digest. The tag is kept for display:
    /// `docker.io/library/redis:alpine@sha256:…`.
    package func pinned(to digest: String) -> ImageReference {
        ImageReference(domain: domain, path: path, tag: tag, digest: digest)
    }

    /// The reference without its tag, if it has a digest. The result is the same for every tag of an image.
    var untagged: ImageReference {
        ImageReference(domain: domain, path: path, tag: digest == nil ? tag : nil, digest: digest)
    }

    /// The reference without its digest, if it has a tag.
    package var unpinned: ImageReference {
        ImageReference(domain: domain, path: path, tag: tag, digest: tag == nil ? digest : nil)
    }

    /// The fully qualified reference, such as `docker.io/library/redis:alpine`.
    public var description: String {
        "\(domain)/\(path)" + (tag.map { ":" + $0 } ?? "") + (digest.map { "@" + $0 } ?? "")
    }

    /// Parses an image reference, and fills in the default registry, namespace and tag.
    ///
    /// - Throws: ``ParseError`` if `text` is not a valid image reference.
    public static func parse(_ text: String) throws(ParseError) -> ImageReference {
        func fail(_ why: String) -> ParseError {
            ParseError(description: "invalid image reference \(quoted(text)): \(why)")
        }
        if text.isEmpty { throw fail("use a reference such as \"docker.io/library/redis:alpine\"") }
        if zip(text.utf8, text.utf8.dropFirst()).contains(where: { $0 == UInt8(ascii: ":") && $1 == UInt8(ascii: "/") }
        ), text.contains("://") {
            throw fail("remove \"\(text.prefix { $0 != "/" })//\"")
        }
        if text.unicodeScalars.contains(where: { !(0x21...0x7E).contains($0.value) && $0.properties.isWhitespace }) {
            throw fail("it contains white space; remove it")
        }

        let atParts = text.utf8.split(separator: UInt8(ascii: "@"), maxSplits: 1, omittingEmptySubsequences: false).map(
            Substring.init
        )
        let digest = atParts.count == 2 ? String(atParts[1]) : nil
        if let digest, let why = problem(withDigest: digest) { throw fail(why) }

        // A colon after the last slash begins the tag; one before it belongs to the registry's port.
        var name = atParts[0]
        var tag: String?
        if let colon = name.lastIndex(of: ":"), !name[colon...].contains("/"), !name[colon...].contains("]") {
            let value = name[name.index(after: colon)...]
            guard !value.isEmpty else {
                throw fail("the tag is empty; add one such as \":latest\", or remove the \":\"")
            }
            guard isTag(value) else {
                throw fail("invalid tag \(quoted(value)); use up to 128 letters, digits, \"_\", \".\" and \"-\"")
            }
            tag = String(value)
            name = name[..<colon]
        }

        var (domain, path) = split(name: name)
        if domain == "index.docker.io" { domain = defaultDomain }
        if domain == defaultDomain, !path.contains("/") { path = "library/" + path }
        guard isDomain(domain) else { throw fail("invalid registry \(quoted(domain)); use host or host:port") }
        guard path.split(separator: "/", omittingEmptySubsequences: false).allSatisfy(isPathComponent) else {
            if path != path.lowercased() { throw fail("the repository name must be in lower case") }
            throw fail(
                "invalid repository \(quoted(path)); use a-z and 0-9, separated by \".\", \"_\", \"-\" or \"/\""
            )
        }
        guard domain.utf8.count + 1 + path.utf8.count <= maximumNameLength else {
            throw fail("the registry and repository together are longer than \(maximumNameLength) characters")
        }
        return ImageReference(domain: domain, path: path, tag: tag ?? (digest == nil ? "latest" : nil), digest: digest)
    }

    /// Separates the registry from the repository. The first part is a registry if it cannot be a part of a Docker Hub
    /// name: it has a dot, a port or a capital letter, or is `localhost`.
    private static func split(name: Substring) -> (domain: String, path: String) {
        guard let slash = name.firstIndex(of: "/") else { return (defaultDomain, String(name)) }
        let first = name[..<slash]
        let isDomain = first.contains { $0 == "." || $0 == ":" } || first == "localhost" || first.lowercased() != first
        guard isDomain else { return (defaultDomain, String(name)) }
        return (String(first), String(name[name.index(after: slash)...]))
    }

    private static func isDomain(_ domain: String) -> Bool {
        var host = domain[...]
        if host.first == "[" {
            guard let close = host.firstIndex(of: "]") else { return false }
            let address = host[host.index(after: host.startIndex)..<close]
            guard !address.isEmpty, address.utf8.allSatisfy({ $0.isASCIIHexDigitCode || $0 == UInt8(ascii: ":") })
            else {
                return false
            }
            let rest = host[host.index(after: close)...]
            return rest.isEmpty || rest.first == ":" && isPort(rest.dropFirst())
        }
        if let colon = host.firstIndex(of: ":") {
            guard isPort(host[host.index(after: colon)...]) else { return false }
            host = host[..<colon]
        }
        return Name.isHostName(String(host))
    }

    private static func isPort(_ text: Substring) -> Bool {
        guard (1...5).contains(text.utf8.count), text.utf8.allSatisfy(\.isASCIIDigitCode), let port = Int(text) else {
            return false
        }
        return (1...65_535).contains(port)
    }

    /// Returns whether `component` consists of runs of a-z and 0-9, separated by one `.`, one or two `_`, or any number
    /// of `-`.
    private static func isPathComponent(_ component: Substring) -> Bool {
        var separator: [UInt8] = []
        var previousIsLetter = false
        for byte in component.utf8 {
            if (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(byte) || byte.isASCIIDigitCode {
                let joined = String(decoding: separator, as: UTF8.self)
                guard separator.isEmpty || [".", "_", "__"].contains(joined) || Set(separator) == [UInt8(ascii: "-")]
                else { return false }
                separator = []
                previousIsLetter = true
            } else {
                guard previousIsLetter, [UInt8(ascii: "."), UInt8(ascii: "_"), UInt8(ascii: "-")].contains(byte) else {
                    return false
                }
                separator.append(byte)
            }
        }
        return previousIsLetter && separator.isEmpty
    }

    private static func isTag(_ tag: Substring) -> Bool {
        let bytes = tag.utf8
        guard (1...maximumTagLength).contains(bytes.count), let first = bytes.first else { return false }
        return first != UInt8(ascii: ".") && first != UInt8(ascii: "-")
            && bytes.allSatisfy { $0.isASCIIDigitCode || $0.isASCIILetterCode || "_.-".utf8.contains($0) }
    }

    private static func problem(withDigest digest: String) -> String? {
        let parts = digest.split(separator: ":", omittingEmptySubsequences: false)
        let lengths = ["sha256": 64, "sha384": 96, "sha512": 128]
        guard parts.count == 2, let length = lengths[String(parts[0])] else {
            return "invalid digest \(quoted(digest)); use sha256: followed by 64 hexadecimal digits"
        }
        guard parts[1].utf8.count == length, parts[1].utf8.allSatisfy("0123456789abcdef".utf8.contains) else {
            return "a \(parts[0]) digest must have \(length) lowercase hexadecimal digits"
        }
        return nil
    }
}
