/// The names and limits of secrets, and the `secret://NAME` references in environment variables.
public enum Secret {
    /// The most bytes of a value. The kernel limits one environment variable to 128 KiB (execve(2)).
    public static let maximumSize = 64 * 1024
    /// The most secrets of one app.
    public static let maximumCount = 100
    /// The most characters of a name.
    public static let maximumNameLength = 64

    static let scheme = "secret://"

    /// Why a name is invalid; nil if it is valid.
    public static func problem(withName name: String) -> String? {
        let bytes = name.utf8
        if (1...maximumNameLength).contains(bytes.count), bytes.allSatisfy(isNameByte), bytes.last != dot { return nil }
        return "invalid secret name \(quoted(name)): use up to \(maximumNameLength) letters, digits, \"_\", \"-\" "
            + "and \".\", and do not end with \".\""
    }

    /// The names of the secrets that a text refers to, in order.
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
        var rest = Array(text.utf8)[...]
        var result: [UInt8] = []
        while let byte = rest.first {
            guard rest.starts(with: scheme.utf8) else {
                result.append(byte)
                rest.removeFirst()
                continue
            }
            rest.removeFirst(scheme.utf8.count)
            var name = rest.prefix(while: isNameByte)
            while name.last == dot { name.removeLast() }
            rest.removeFirst(name.count)
            result += try value(String(decoding: name, as: UTF8.self))
        }
        return result
    }

    /// A value of one line without its line ending, which `echo` and editors add. Other values are unchanged.
    package static func withoutLineEnding(_ value: [UInt8]) -> [UInt8] {
        guard value.firstIndex(of: 0x0A) == value.count - 1 else { return value }
        return value.dropLast(value.suffix(2) == [0x0D, 0x0A] ? 2 : 1)
    }

    private static let dot = UInt8(ascii: ".")

    private static func isNameByte(_ byte: UInt8) -> Bool {
        (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(byte | 0x20)
            || (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(byte) || "_-.".utf8.contains(byte)
    }
}

/// The source of a secret's value, as declared in an app file.
public enum SecretSource: Sendable, Hashable {
    /// The cluster generates a value if the secret has none.
    case generate
    /// A file that the client reads and uploads. The daemon refuses this source.
    case file(String)
    /// An environment variable that the client reads and uploads. The daemon refuses this source.
    case environment(String)
}

/// A secret that a container gets as a read-only file.
public struct SecretFile: Sendable, Hashable {
    /// The name of the secret within the app.
    public var name: String
    /// The absolute path in the container.
    public var destination: String
    /// The permission bits.
    public var mode: UInt32 = 0o444
    /// The file's owner in the container.
    public var uid: UInt32 = 0
    /// The file's group in the container.
    public var gid: UInt32 = 0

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
}

extension App {
    /// The version of each secret that the services are pinned to, by name.
    package var secretVersions: [String: String] {
        services.reduce(into: [:]) { $0.merge($1.secretVersions) { first, _ in first } }
    }

    /// Pins the services that use these secrets to the given versions.
    package mutating func pinSecrets(to versions: [String: String]) {
        guard !versions.isEmpty else { return }
        for index in services.indices {
            let used = services[index].secretNames
            services[index].secretVersions.merge(versions.filter { used.contains($0.key) }) { _, new in new }
        }
    }
}
