import StellarNet

/// The facts that ``HostExaminer`` collected about a host. ``findings`` interprets them.
struct Examination: Sendable, Hashable {
    /// A test of a kernel feature that the daemon needs.
    struct Attempt: Sendable, Hashable {
        /// The name of the feature.
        var what: String
        /// nil if the test succeeded.
        var error: String?
        var remedy: String
    }

    struct Program: Sendable, Hashable {
        var name: String
        /// The command that installs it.
        var remedy: String
        var isThere: Bool
        /// Whether containers work without it.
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
        /// The MTU in bytes.
        var packetBytes: Int
    }

    enum Containerd: Sendable, Hashable {
        case version(String)
        /// The message already names containerd as the cause.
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
    /// The cgroup v2 controllers (`cgroup.controllers`); nil if the host uses cgroup v1.
    var controllers: Set<String>?
    var containerd = Containerd.version("")
    /// nil if it could not be checked.
    var isClockSynchronized: Bool? = true
    var runcVersion: String?
    /// nil if the daemon is not running, or the kernel does not support AppArmor.
    var hasAppArmorProfile: Bool?
    var space: [FreeSpace] = []
    /// Checked only if the daemon is not running.
    var heldPorts: [HeldPort] = []
    /// Why this version cannot read the data directory. Checked only if the daemon is not running.
    var dataProblem: Finding?
    /// Whether the host has both iptables-legacy and nftables rules.
    var hasBothFirewalls = false
    /// nil if it is not running.
    var firewalld: Firewalld?
    /// Whether an app uses the proxy.
    var isProxyRunning = false
    /// Why programs in the sandbox cannot work on volumes.
    var sandboxFailure: String?
    /// nil if the daemon is not running.
    var containerDNS: ContainerDNSCheck.Outcome?
    /// The ports that other nodes connect to, such as `9000/tcp (API)`.
    var nodePorts: [String] = []
    /// The ports that clients of web apps connect to.
    var proxyPorts: [String] = []
    var bridge = "stellar0"
    /// The interface with the advertised address; nil if unknown.
    var link: Link?
    var daemon = DaemonAnswer.notRunning
}
