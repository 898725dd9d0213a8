import StellarNet

/// What ``HostExaminer`` has seen of a host. ``findings`` says what that means.
struct Examination: Sendable, Hashable {
    /// An attempt to do on this host what the daemon does.
    struct Attempt: Sendable, Hashable {
        /// What works if it does.
        var what: String
        /// nil: it worked.
        var error: String?
        var remedy: String
    }

    struct Program: Sendable, Hashable {
        var name: String
        /// How to get it.
        var remedy: String
        var isThere: Bool
        /// Containers work without it.
        var isOptional = false
    }

    struct HeldPort: Sendable, Hashable {
        var port: Int
        var use: String
        var holder: String
        var flag: String
    }

    struct FreeSpace: Sendable, Hashable {
        var path: String
        var bytes: UInt64
    }

    struct Link: Sendable, Hashable {
        var interface: String
        /// The longest packet, in bytes (MTU).
        var packetBytes: Int
    }

    enum Containerd: Sendable, Hashable {
        case version(String)
        /// The sentence says that it is containerd's fault.
        case failed(String)
    }

    enum DaemonAnswer: Sendable, Hashable {
        case notRunning
        case running(problems: [String], warnings: [String] = [], peers: Int = 0)
        case silent(String)
    }

    var isRoot = true
    var attempts: [Attempt] = []
    var programs: [Program] = []
    /// Of cgroup v2 (`cgroup.controllers`); nil where the host has v1.
    var controllers: Set<String>?
    var containerd = Containerd.version("")
    /// nil if it could not be checked.
    var isClockSynchronized: Bool? = true
    var runcVersion: String?
    /// nil if the daemon is not running, or the kernel does not support AppArmor.
    var hasAppArmorProfile: Bool?
    var space: [FreeSpace] = []
    /// Only looked for while no daemon runs.
    var heldPorts: [HeldPort] = []
    /// The host has firewall rules of iptables' legacy kind beside those of nftables.
    var hasBothFirewalls = false
    var isForwarding = true
    /// nil if the daemon is not running.
    var containerDNS: ContainerDNSCheck.Outcome?
    /// The ports that other nodes connect to, such as `9000/tcp (API)`.
    var nodePorts: [String] = []
    /// The ports that clients of web apps connect to.
    var proxyPorts: [String] = []
    var bridge = "stellar0"
    /// The interface that other nodes reach; nil where that is not known.
    var link: Link?
    var daemon = DaemonAnswer.notRunning
}
