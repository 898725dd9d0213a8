import ArgumentParser
import StellarAPI
import StellarDaemon
import StellarNet

/// The daemon's command line: flags and verbs, no logic.
@main
struct Stellar: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "stellar",
        abstract: "A cluster of container hosts without a master: the daemon of one node.",
        version: "stellar version \(StellarVersion.description)",
        subcommands: [
            Server.self, Config.self, DoctorCommand.self, HealthCommand.self, NameserverCommand.self,
            ProxyNamesCommand.self, AppArmorCommand.self,
        ]
    )

    @Flag(name: [.customShort("D"), .long], help: "Log everything.")
    var debug = false

    static func main() async {
        let name = CommandLine.arguments.first?.split(separator: "/").last ?? ""
        if name == IPAMPluginRequest.program { IPAMPlugin.run() } else { await main(nil) }
    }
}
