/// A location for backups. Spellings that restic accepts mean the same as they do there.
package enum StorageURL: Sendable, Hashable {
    /// `path` starts with the bucket.
    case s3(Server, usesTLS: Bool, path: String)
    /// A relative `path` starts in the user's home directory.
    case sftp(Server, user: String, path: String)
    case directory(String)

    package struct Server: Sendable, Hashable {
        /// A name or an address, without brackets.
        package var host: String
        package var port: UInt16?

        var text: String { (host.contains(":") ? "[\(host)]" : host) + (port.map { ":\($0)" } ?? "") }
    }

    /// The keys of a location's credentials.
    package enum Credential: String, Sendable, CaseIterable {
        case accessKey = "AWS_ACCESS_KEY_ID"
        case secretKey = "AWS_SECRET_ACCESS_KEY"
        case region = "AWS_DEFAULT_REGION"
        /// The certificates to trust in place of the system's, as PEM.
        case certificateAuthority = "CA_CERTIFICATE"
        case sshKey = "SSH_KEY"
        /// Lines of the form `TYPE BASE64`.
        case sshHostKeys = "SSH_HOST_KEYS"
    }

    /// In bytes. This is also the limit for an object's name in S3.
    package static let maximumLength = 1024
    /// The limit for the password and credentials together, in bytes.
    package static let maximumSecretsSize = 15 << 10

    /// Parses a location. Errors never quote it, because it may contain a password by mistake.
    ///
    /// - Parameter endpoint: the server for `s3://BUCKET`; nil for Amazon S3.
    package init(_ text: String, endpoint: String? = nil) throws(StellarError) {
        for part in [text, endpoint ?? ""] where !part.utf8.allSatisfy({ $0 >= 0x20 && $0 != 0x7F }) {
            throw Self.invalid("it contains a control character")
        }
        func rest(after prefixes: String...) -> Substring? {
            prefixes.first { text.starts(with: $0) }.map { text.dropFirst($0.count) }
        }
        if let rest = rest(after: "s3://") {
            let first = rest.prefix { $0 != "/" }
            let isHost = first.contains(":") || first.starts(with: "s3.")
            guard isHost || endpoint != nil || !first.contains(".") else {
                throw Self.invalid("a name with dots could be a bucket or a server; write s3:https://HOST/BUCKET")
            }
            self = try Self.parseS3(isHost ? rest : "\(endpoint ?? "s3.amazonaws.com")/\(rest)"[...])
        } else if let rest = rest(after: "s3:") {
            self = try Self.parseS3(rest)
        } else if let rest = rest(after: "sftp://") {
            self = try Self.parseSFTP(rest, separator: "/")
        } else if let rest = rest(after: "sftp:") {
            self = try Self.parseSFTP(rest, separator: ":")
        } else if let path = rest(after: "file://", "local:", ""), path.first == "/" {
            self = .directory("/" + (try Self.normalized(path)))
        } else {
            throw Self.invalid(
                "use s3://BUCKET/PATH, s3:https://HOST/BUCKET, sftp:USER@HOST:PATH or a directory's absolute path"
            )
        }
        guard max(text.utf8.count, self.text.utf8.count) <= Self.maximumLength else {
            throw Self.invalid("it is longer than \(Self.maximumLength) bytes")
        }
    }

    /// The unambiguous spelling, which restic also accepts.
    package var text: String {
        switch self {
        case .s3(let server, let usesTLS, let path): "s3:\(usesTLS ? "https" : "http")://\(server.text)/\(path)"
        case .sftp(let server, let user, let path): "sftp://\(user)@\(server.text)/\(path)"
        case .directory(let path): path
        }
    }

    private static func parseS3(_ text: Substring) throws(StellarError) -> StorageURL {
        let scheme = ["http://", "https://"].first { text.starts(with: $0) } ?? ""
        let rest = text.dropFirst(scheme.count)
        guard !rest.contains(where: "@?#%".contains) else {
            throw invalid("it cannot contain @, ?, # or %; pass keys in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
        }
        let address = rest.prefix { $0 != "/" }
        return .s3(try server(address), usesTLS: scheme != "http://", path: try normalized(rest[address.endIndex...]))
    }

    private static func parseSFTP(_ text: Substring, separator: Character) throws(StellarError) -> StorageURL {
        let user = text.prefix { $0 != "@" }
        guard user.endIndex < text.endIndex, isName(user) else {
            throw invalid("write sftp:USER@HOST:PATH or sftp://USER@HOST:PORT/PATH, without a password")
        }
        let rest = text[user.endIndex...].dropFirst()
        let end = rest.drop { rest.first == "[" && $0 != "]" }.firstIndex(of: separator) ?? rest.endIndex
        var path = rest[end...].dropFirst()
        if path.starts(with: "~/") { path = path.dropFirst(2) }
        guard !path.contains(where: "~?#%".contains) else { throw invalid("its path cannot contain ~, ?, # or %") }
        let root = path.first == "/" ? "/" : ""
        return .sftp(try server(rest[..<end]), user: String(user), path: root + (try normalized(path)))
    }

    private static func server(_ text: Substring) throws(StellarError) -> Server {
        let isIPv6 = text.first == "[" && text.contains("]")
        let host = isIPv6 ? text.dropFirst().prefix { $0 != "]" } : text.prefix { $0 != ":" }
        let isAddress = host.contains(":") && host.allSatisfy { $0 == ":" || $0.isASCII && $0.isHexDigit }
        guard isIPv6 ? isAddress : isName(host) else { throw invalid("its host is not a valid name or address") }
        let rest = text[host.endIndex...].dropFirst(isIPv6 ? 1 : 0)
        if rest.isEmpty { return Server(host: String(host)) }
        guard rest.first == ":", let port = UInt16(rest.dropFirst()), port > 0 else {
            throw invalid("its port is not a number from 1 to 65535")
        }
        return Server(host: String(host), port: port)
    }

    /// A name cannot start with a hyphen, because ssh would take it for an option.
    private static func isName(_ text: Substring) -> Bool {
        !text.isEmpty && text.first != "-"
            && text.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "._-".contains($0)) }
    }

    private static func normalized(_ path: Substring) throws(StellarError) -> String {
        let parts = String(path).pathParts.filter { $0 != "." }
        guard !parts.isEmpty else { throw invalid("it names no bucket or directory") }
        guard !parts.contains("..") else { throw invalid("its path cannot contain \"..\"") }
        guard parts.allSatisfy({ "/\($0)".first == "/" }) else { throw invalid("a name starts with a combining mark") }
        return parts.joined(separator: "/")
    }

    private static func invalid(_ reason: String) -> StellarError {
        StellarError(.invalidArgument, "invalid backup location: \(reason)")
    }
}
