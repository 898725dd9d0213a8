import StellarCore
import StellarPlatform

/// A server's operating system, addresses and services, parsed from the output of `node.sh facts`.
struct HostDescription {
    /// The packages and the binary need about 400 MB.
    private static let minimumFreeKilobytes = 1 << 20
    /// The oldest supported version of each distribution.
    private static let distributions = ["debian": 12, "ubuntu": 22]

    /// The name by which the user knows the host, for messages.
    let host: String
    /// The content of `/etc/stellar.json`; empty if there is none.
    let configuration: NodeConfiguration
    private let values: [Substring: [String]]

    /// - Throws: ``Failure`` if the host's configuration file is not valid JSON.
    init(parsing text: String, host: String) throws {
        let lines = text.split(separator: "\n")
        let facts = lines.prefix { $0 != "---" }
        let pairs = facts.map { $0.split(separator: "=", maxSplits: 1) }.filter { $0.count == 2 }
        self.host = host
        values = Dictionary(grouping: pairs) { $0[0] }.mapValues { $0.map { String($0[1]) } }
        guard let configuration = NodeConfiguration(lines.dropFirst(facts.count + 1).joined(separator: "\n")) else {
            throw Failure("\(host): /etc/stellar.json is not a valid JSON object; fix or delete it")
        }
        self.configuration = configuration
    }

    private subscript(name: Substring) -> String? { values[name]?.first }

    var nodeName: String { configuration["NodeID"] ?? self["hostname"] ?? host }
    /// The CPU architecture, as `uname -m` prints it.
    var machine: String { self["machine"] ?? "unknown" }
    var isRoot: Bool { self["user"] == "root" }
    /// Identifies the cluster that the host has joined; nil if it has joined none.
    var cluster: String? { self["cluster"] }
    /// The SHA-256 of the installed `stellar`.
    var checksum: String? { self["binary"] }
    /// The SHA-256 of the `stellar-caddy` next to it.
    var caddyChecksum: String? { self["caddy"] }
    /// Whether `stellar` comes from the Debian package.
    var isPackaged: Bool { self["packaged"] != nil }
    /// Whether `caddy.service` is running, or starts at boot.
    var runsCaddy: Bool { runs("caddy") }
    /// Whether `stellar.service` is running, or starts at boot.
    var runsStellar: Bool { runs("stellar") }
    /// Whether an upgrade is checking the new version, and may still roll back.
    var isUpgrading: Bool { runs("stellar-upgrade") }

    private func runs(_ service: String) -> Bool { values["service"]?.contains(service) ?? false }

    /// The checksum that `node.sh` reports for a CA certificate in PEM format.
    static func checksum(ofAuthority certificate: String) -> String {
        Digest.sha256(Array(certificate.utf8)).hexadecimal
    }

    /// Guards against an SSH address that now leads to another machine.
    ///
    /// - Parameter expected: The checksum of the cluster's CA certificate.
    func checkIsNode(_ name: String, of expected: String) throws {
        if nodeName == name, cluster == expected { return }
        throw Failure(
            "\(host) is not the node \(name) any more; to record its new SSH address, run: \(Remedy("node", "add", "USER@HOST"))",
            status: .conflict
        )
    }

    var network: ServerNetwork {
        ServerNetwork(links: values["link"] ?? [], source: self["source"].flatMap { IPv4Address($0) })
    }

    /// The name of the process that listens on a TCP port.
    func listener(on port: Int) -> String? {
        values["port"]?.map { $0.split(separator: " ", maxSplits: 1) }.first { $0.first == "\(port)" }?.last.map(
            String.init
        )
    }

    /// The reasons why the host cannot become a node, each with a remedy.
    var obstacles: [String] {
        var found: [String] = []
        // Debian's testing and unstable have no version.
        let version = self["VERSION_ID"].flatMap { Int($0.prefix(while: \.isNumber)) } ?? .max
        if Self.distributions[self["ID"] ?? ""].map({ version < $0 }) ?? true {
            found.append(
                "\(self["PRETTY_NAME"] ?? "this operating system") is not supported; "
                    + "use Debian 12 or later, or Ubuntu 22.04 or later"
            )
        }
        if self["systemd"] == nil { found.append("systemd is not running; use a server or a virtual machine") }
        if let free = self["free"].flatMap({ Int($0) }), free < Self.minimumFreeKilobytes {
            found.append("/var/lib has only \(free >> 10) MB free; make room for at least 1 GB")
        }
        for port in [configuration.apiPort, NodeConfiguration.gossipPort] {
            guard let process = listener(on: port), process != "stellar" else { continue }
            var advice = "stop that process, or give it another port"
            if port == configuration.apiPort {
                advice +=
                    ". Or move Stellar's API: put {\(ClusterListener.movedAPISetting)} in /etc/stellar.json on this "
                    + "server. Any existing nodes need that setting too, and a restart"
            }
            found.append("Stellar needs port \(port), which \(process) is using; \(advice)")
        }
        return found.map { "\(host): \($0)" }
    }
}
