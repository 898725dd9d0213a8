/// A file or a small directory that is deployed with the app. Each container gets a private copy.
public struct ServiceFile: Sendable, Hashable {
    /// The source of the file's content.
    public enum Content: Sendable, Hashable {
        /// A path on the client. `sctl deploy` uploads it and replaces it with a ``digest(_:)``. The daemon rejects
        /// this case.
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
    /// Whether the container's copy is read-only.
    public var readOnly = false
    /// The permission bits of the file, or of each file in a directory, up to `0o777`. If `nil`, the source's
    /// permissions are kept.
    public var mode: UInt16?
    /// The user ID of the owner in the container. If `nil`, the process's user is used.
    public var uid: UInt32?
    /// The group ID in the container. If `nil`, the process's group is used.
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
