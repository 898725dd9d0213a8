/// A file or a small directory that is deployed with the app. Each container gets a private copy.
public struct ServiceFile: Sendable, Hashable {
    /// The source of the file's content.
    public enum Content: Sendable, Hashable {
        /// A path on the client. `sctl deploy` uploads it and replaces it with a ``digest(_:)``; the daemon refuses it.
        case source(String)
        /// The text of a file, which is stored in the app's spec.
        case text(String)
        /// The SHA-256 hash of uploaded content, as `sha256:` and 64 hexadecimal digits.
        case digest(String)
    }

    /// The content of the file or directory.
    public var content: Content
    /// The absolute path in the container.
    public var destination: String
    /// Whether the container cannot change its copy.
    public var readOnly = false
    /// The permissions of the file, or of each file in a directory, up to 0o777. nil keeps those of the source.
    public var mode: UInt16?
    /// The owner in the container; nil is the user of the container's process.
    public var uid: UInt32?
    /// The group in the container; nil is the group of the container's process.
    public var gid: UInt32?

    /// Creates a writable file with the default owner and permissions.
    public init(_ content: Content, destination: String) {
        self.content = content
        self.destination = destination
    }

    /// The hash of the uploaded content; nil for other kinds of content.
    package var digest: String? {
        if case .digest(let digest) = content { digest } else { nil }
    }
}

extension App {
    /// The hashes of all uploaded content that the app uses.
    package var fileDigests: Set<String> { Set(services.flatMap(\.files).compactMap(\.digest)) }
}
