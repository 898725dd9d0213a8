/// A file system that is mounted into a container. See "Mounts" in the OCI runtime specification.
public struct Mount: Sendable, Hashable {
    /// The mount type, such as `bind` or `tmpfs`. It must be one of ``knownTypes``.
    public var type: String
    /// The mount source. For a bind mount, this is an absolute path on the node, which must exist unless
    /// ``createsSource`` is `true`.
    public var source: String
    /// The absolute path in the container. It must be unique within the service.
    public var destination: String
    /// The mount(8) options, one per element, such as `ro`, `rbind` or `size=64m`.
    public var options: [String]
    /// Whether the node creates the source directory of a bind mount at its first use (mode 0755, owned by the process's user).
    public var createsSource: Bool

    /// Creates a mount. ``App/validate()`` checks its values.
    public init(
        type: String = "bind",
        source: String = "",
        destination: String,
        options: [String] = [],
        createsSource: Bool = false
    ) {
        self.type = type
        self.source = source
        self.destination = destination
        self.options = options
        self.createsSource = createsSource
    }

    /// The supported mount types. `content` mounts a project's files from an image, and runc mounts the others.
    public static let knownTypes = [
        "bind", "tmpfs", "proc", "sysfs", "devpts", "mqueue", "cgroup", "overlay", contentType,
    ]
}

extension Mount {
    /// The type of a mount of a project's read-only files.
    package static let contentType = "content"
    /// The path of the mounted file or directory in a ``contentImage``.
    package static let contentName = "content"

    /// The path in the project whose files a deploy has yet to push as a ``contentImage``.
    package var contentPath: String? { type == Self.contentType && source.hasPrefix(".") ? source : nil }

    /// The pushed image with the files to mount. Such a mount is always read-only.
    package var contentImage: ImageReference? {
        guard type == Self.contentType, let image = ImageReference(source), image.isPushed, image.digest != nil else {
            return nil
        }
        return image
    }

    /// Options that make mount(2) ignore the file system type. With one of them, a `tmpfs` mount could expose a host
    /// directory.
    package static let operations: Set<String> = ["bind", "rbind", "remount", "move"]
}

extension Service {
    /// All images that a node needs to run the service: its own, and those of its mounts.
    package var requiredImages: [String] { [image] + mounts.compactMap { $0.contentImage?.description } }
}
