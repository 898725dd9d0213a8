import ArgumentParser
import StellarDaemon

/// `stellar config`: prints the default configuration.
struct Config: ParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Print the default configuration.",
        discussion: """
            Save the output, edit it, and pass it to 'stellar server --config'.

            EXAMPLES:
              stellar config > /etc/stellar.json
              stellar config --nic eth1 --peer 10.0.1.33 > /etc/stellar.json
            """
    )

    @Option(help: "The node's name. (env: STELLAR_CONFIG_NODE_ID; default: the host name)")
    var nodeID: String?

    @Option(
        name: .shortAndLong,
        help: "Use the IP address of this network interface. (env: STELLAR_CONFIG_NIC; default: detected)"
    )
    var nic: String?

    @Option(name: .shortAndLong, help: "A node to join: HOST[:PORT]. Can be repeated. (env: STELLAR_CONFIG_PEERS)")
    var peer: [String] = []

    @Option(help: "The containerd namespace. (env: CONTAINERD_NAMESPACE; default: default)")
    var namespace: String?

    /// For `make reference`.
    @Flag(help: .private) var reference = false

    func run() throws {
        if reference { return print(ConfigurationFile.reference.joined(separator: "\n")) }
        print(
            DefaultConfiguration.text(nodeID: nodeID, interface: nic, peers: peer, namespace: namespace),
            terminator: ""
        )
    }
}
