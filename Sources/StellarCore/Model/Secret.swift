/// The naming rules and limits for secrets.
///
/// A service uses a secret as a ``SecretFile``, or as `secret://NAME` in the value of an environment variable.
public enum Secret {
    /// The maximum size of a secret's value: 64 KiB. The kernel limits an environment variable to 128 KiB (execve(2)).
    public static let maximumSize = 64 * 1024
    /// The maximum number of secrets in an app.
    public static let maximumCount = 100
    /// The maximum length of a secret's name, in characters.
    public static let maximumNameLength = 64

    static let scheme = "secret://"

    /// Validates a secret's name.
    ///
    /// A name has 1 to ``maximumNameLength`` ASCII letters, digits, `_`, `-` and `.`, and does not end with `.`.
    ///
    /// - Returns: An error message, or `nil` if the name is valid.
    public static func problem(withName name: String) -> String? {
        let bytes = name.utf8
        if (1...maximumNameLength).contains(bytes.count), bytes.allSatisfy(isNameByte), bytes.last != dot { return nil }
        return "invalid secret name \(quoted(name)): use up to \(maximumNameLength) letters, digits, \"_\", \"-\" "
            + "and \".\", and do not end with \".\""
    }

    /// Whether a value is empty or only white space, which is how CI systems pass a secret that they cannot find.
    package static func isBlank(_ value: some Collection<UInt8>) -> Bool {
        String(decoding: value, as: UTF8.self).allSatisfy(\.isWhitespace)
    }

    /// Returns the names of the secrets that `text` refers to, in order.
    package static func references(in text: String) -> [String] {
        var names: [String] = []
        _ = expand(text) { name in
            names.append(name)
            return []
        }
        return names
    }

    /// Replaces each `secret://NAME` with the secret's value. Values are not searched for further references.
    package static func expand(_ text: String, value: (_ name: String) throws -> [UInt8]) rethrows -> [UInt8] {
        var result: [UInt8] = []
        for piece in pieces(of: Array(text.utf8)) {
            switch piece {
            case .text(let bytes): result += bytes
            case .reference(let name): result += try value(name)
            }
        }
        return result
    }

    enum Piece {
        case text(ArraySlice<UInt8>)
        case reference(String)
    }

    /// Splits text at its references.
    static func pieces(of bytes: [UInt8]) -> [Piece] {
        var rest: ArraySlice<UInt8> = bytes[...]
        var result: [Piece] = []
        let marker: [UInt8] = Array(scheme.utf8)
        while let start = rest.indices.first(where: { bytes[$0] == marker[0] && bytes[$0...].starts(with: marker) }) {
            var name: ArraySlice<UInt8> = rest[(start + marker.count)...].prefix(while: isNameByte)
            while name.last == dot { name.removeLast() }
            result.append(.text(rest[..<start]))
            result.append(.reference(String(decoding: name, as: UTF8.self)))
            rest = rest[(start + marker.count + name.count)...]
        }
        return result + [.text(rest)]
    }

    /// Strips the line ending that `echo` and editors add to a single-line value. Other values are returned unchanged.
    package static func withoutLineEnding(_ value: [UInt8]) -> [UInt8] {
        guard value.firstIndex(of: 0x0A) == value.count - 1 else { return value }
        return value.dropLast(value.suffix(2) == [0x0D, 0x0A] ? 2 : 1)
    }

    /// Ends the version of a value whose variables get its ``text(of:)``. A value without it keeps its byte order mark and blank
    /// lines there, because a database may have been set up with them.
    package static let textMark: String = "-text"

    /// A saved value as a variable should have it: as a ``TextFile``, and without the line ends after a single line.
    package static func text(of value: [UInt8]) -> [UInt8] {
        guard let bytes = try? TextFile(value).validated() else { return value }
        let line: ArraySlice<UInt8> = bytes.prefix { $0 != 0x0A }
        return bytes[line.endIndex...].allSatisfy { $0 == 0x0A } ? Array(line) : bytes
    }

    /// What `secret://` gives for a value with this version.
    package static func variable(from value: [UInt8], version: String?) -> [UInt8] {
        version?.hasSuffix(textMark) == true ? text(of: value) : withoutLineEnding(value)
    }

    private static let dot = UInt8(ascii: ".")

    private static func isNameByte(_ byte: UInt8) -> Bool {
        byte.isASCIILetterCode || byte.isASCIIDigitCode || "_-.".utf8.contains(byte)
    }
}

/// The source of a secret's value, as declared in an app file.
public enum SecretSource: Sendable, Hashable {
    /// The cluster generates a value if the secret has none.
    case generate
    /// The client reads the value from a file and uploads it. The daemon rejects an app that still has this source.
    case file(String)
    /// The client reads the value from an environment variable and uploads it. The daemon rejects an app that still has
    /// this source.
    case environment(String)
}

/// A secret that is mounted into a container as a read-only file.
public struct SecretFile: Sendable, Hashable {
    /// The name of the secret within the app.
    public var name: String
    /// The absolute path in the container.
    public var destination: String
    /// The file's permission bits, up to `0o777`. The default is `0o444`.
    public var mode: UInt32 = 0o444
    /// The user ID of the file's owner in the container. The default is root if ``mode`` lets everyone read the
    /// file, and otherwise the user of the container's process.
    public var uid: UInt32?
    /// The file's group ID in the container. The default is root.
    public var gid: UInt32 = 0

    /// Whether the file's owner is the user of the container's process.
    package var belongsToProcess: Bool { uid == nil && mode & 0o004 == 0 }

    /// Creates a file at `/run/secrets/NAME` that every user of the container can read.
    public init(name: String) {
        self.name = name
        destination = "/run/secrets/\(name)"
    }
}

extension Service {
    /// The secrets that the service or its `pre_start` steps use, as files or in the environment.
    package var secretNames: Set<String> {
        Set(secrets.map(\.name) + (process.env + preStart.flatMap(\.env)).flatMap(Secret.references))
    }

    /// Takes over the given versions of the secrets that the service uses.
    package mutating func pinSecrets(to versions: [String: String]) {
        let used = secretNames
        secretVersions.merge(versions.filter { used.contains($0.key) }) { _, new in new }
    }
}

extension App {
    /// The version of each secret that the services are pinned to, by name.
    package var secretVersions: [String: String] {
        services.reduce(into: [:]) { $0.merge($1.secretVersions) { first, _ in first } }
    }

    /// Pins the services that use these secrets to the given versions.
    package mutating func pinSecrets(to versions: [String: String]) {
        guard !versions.isEmpty else { return }
        for index in services.indices { services[index].pinSecrets(to: versions) }
    }
}
