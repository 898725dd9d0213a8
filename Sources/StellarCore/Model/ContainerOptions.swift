/// Controls when a deploy asks the registry to resolve an image tag.
public enum PullPolicy: String, Sendable, Hashable, CaseIterable {
    /// Resolve the tag on every deploy, and fail if the registry does not respond.
    case always
    /// Resolve the tag only if none of the queried nodes has an image with that name.
    case missing
    /// Never contact the registry. The image must already be on a node.
    case never
}

/// The network that a service's containers use.
public enum NetworkMode: Sendable, Hashable {
    /// Each container has its own network namespace, connected to the cluster's network.
    case cluster
    /// The containers share their node's interfaces and ports.
    case host
    /// The containers have only a loopback interface.
    case disabled
    /// The containers use the interfaces, address and host name of the named service in the same app.
    case service(String)
}

/// Whether a container has its own namespace of some kind. See namespaces(7).
public enum NamespaceMode: String, Sendable, Hashable, CaseIterable {
    /// Each container has its own namespace.
    case `private`
    /// The containers use their node's namespace, which requires the admin role.
    case host
}

/// An additional entry in a container's `/etc/hosts`. See hosts(5).
public struct HostEntry: Sendable, Hashable {
    /// The host name.
    public var name: String
    /// An IPv4 or IPv6 address as text, or ``hostGateway``.
    public var address: String

    /// A placeholder for the IP address at which a container reaches its own node, as in Docker.
    public static let hostGateway = "host-gateway"

    /// Creates an entry that maps a host name to an IP address.
    public init(name: String, address: String) {
        self.name = name
        self.address = address
    }
}

/// A resource limit (ulimit) of a container's process.
///
/// The unit depends on the resource. See getrlimit(2).
public struct ProcessLimit: Sendable, Hashable {
    /// The limit's name in lower case, without `RLIMIT_`; one of ``knownNames``.
    public var name: String
    /// The limit that the kernel enforces. The process may raise it up to ``hard``.
    public var soft: UInt64
    /// The ceiling for ``soft``. For `nofile`, it is at most 1,048,576 and cannot be ``unlimited``.
    public var hard: UInt64

    /// Creates a limit. `soft` must not be greater than `hard`.
    public init(name: String, soft: UInt64, hard: UInt64) {
        self.name = name
        self.soft = soft
        self.hard = hard
    }

    /// The value that means no limit (`RLIM_INFINITY`).
    public static let unlimited = UInt64.max
    /// The names of the resource limits that Linux supports, in alphabetical order.
    public static let knownNames = [
        "as", "core", "cpu", "data", "fsize", "locks", "memlock", "msgqueue", "nice", "nofile", "nproc", "rss",
        "rtprio", "rttime", "sigpending", "stack",
    ]
}

/// A host device that is made available in a container. Using one requires the admin role.
public struct Device: Sendable, Hashable {
    /// A device or a directory of devices under `/dev`, or a CDI name such as `nvidia.com/gpu=all`.
    public var source: String
    /// The device's path in the container, under `/dev`. A CDI device ignores this and ``access``.
    public var destination: String
    /// The container's permissions: any combination of `r` (read), `w` (write) and `m` (mknod).
    public var access: String

    /// Creates a device mapping. If `destination` is `nil`, the container uses the same path as the node.
    public init(source: String, destination: String? = nil, access: String = Device.fullAccess) {
        self.source = source
        self.destination = destination ?? source
        self.access = access
    }

    /// The ``access`` value that allows read, write and mknod.
    public static let fullAccess = "rwm"

    /// Whether the node's Container Device Interface (CDI) files define this device.
    package var isCDI: Bool { Self.isCDIName(source) }

    /// Whether the text has the form `VENDOR/CLASS=NAME`.
    package static func isCDIName(_ text: String) -> Bool {
        let separators = text.filter { !($0.isASCII && ($0.isLetter || $0.isNumber) || "._-:".contains($0)) }
        return separators == "/=" && text.split(whereSeparator: { "/=".contains($0) }).count == 3
            && text.utf8.count <= maximumCDINameBytes
    }

    /// Several times the length of a name with a GPU's UUID.
    private static let maximumCDINameBytes = 255
}
