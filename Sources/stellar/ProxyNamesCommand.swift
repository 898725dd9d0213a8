import ArgumentParser
import StellarDaemon
import StellarProxy

/// `stellar proxy-names`: the nameserver of this node's proxy. The daemon starts it.
struct ProxyNamesCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "proxy-names",
        abstract: "Serve the addresses of replicas to this node's proxy; the daemon starts it.",
        shouldDisplay: false
    )

    @Option var directory: String
    @Option var storage: String
    @Option var port: UInt16
    @Option var pages: UInt16

    func run() throws {
        throw ExitCode(ProxyNamesProcess(directory: directory, storage: storage, port: port, pages: pages).run())
    }
}
