/// When the node that takes a command asks the registry which image a tag names.
public enum PullPolicy: String, Sendable, Hashable, CaseIterable {
    /// At each create; without an answer, the create fails.
    case always
    /// Only if no node that is asked has an image of that name.
    case missing
    /// Never: a node must have the image.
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
}

/// A line of a container's /etc/hosts.
public struct HostEntry: Sendable, Hashable {
    /// The host name.
    public var name: String
    /// An IPv4 or IPv6 address as text, or ``hostGateway``.
    public var address: String

    /// Stands for the address at which a container reaches its own node, as in Docker.
    public static let hostGateway = "host-gateway"

    /// Creates an entry.
    public init(name: String, address: String) {
        self.name = name
        self.address = address
    }
}

/// A limit of the process, see getrlimit(2).
public struct ProcessLimit: Sendable, Hashable {
    /// The limit's name in lower case, without `RLIMIT_`; one of ``knownNames``.
    public var name: String
    /// What counts; the process may raise it up to ``hard``.
    public var soft: UInt64
    /// The most that the process may set.
    public var hard: UInt64

    /// Creates a limit.
    public init(name: String, soft: UInt64, hard: UInt64) {
        self.name = name
        self.soft = soft
        self.hard = hard
    }

    /// No limit (`RLIM_INFINITY`).
    public static let unlimited = UInt64.max
    /// The limits of Linux.
    public static let knownNames = [
        "as", "core", "cpu", "data", "fsize", "locks", "memlock", "msgqueue", "nice", "nofile", "nproc", "rss",
        "rtprio", "rttime", "sigpending", "stack",
    ]
}

/// A device of the node in a container.
public struct Device: Sendable, Hashable {
    /// The path on the node: `/dev/ttyUSB0`.
    public var source: String
    /// The path in the container.
    public var destination: String
    /// What the container may do: `r` read, `w` write, `m` make its device file.
    public var access: String

    /// Creates a device; without a destination, the container has it at the node's path.
    public init(source: String, destination: String? = nil, access: String = Device.fullAccess) {
        self.source = source
        self.destination = destination ?? source
        self.access = access
    }

    /// Read, write and make.
    public static let fullAccess = "rwm"
}
