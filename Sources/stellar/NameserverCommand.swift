import ArgumentParser
import StellarDaemon
import StellarHost

/// `stellar nameserver`: the nameserver of this node's containers and proxy. The daemon starts it.
struct NameserverCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "nameserver",
        abstract: "Answer the DNS queries of this node's containers and proxy. The daemon starts this process.",
        shouldDisplay: false
    )

    @Option var directory: String
    @Option var settings: String

    func run() async throws {
        try await NameserverProcess(directory: directory, settings: settings).run()
    }
}
