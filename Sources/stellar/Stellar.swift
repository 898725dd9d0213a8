import ArgumentParser
import CStellarCrash
import StellarAPI
import StellarDaemon
import StellarNet
import StellarNode

/// The root command of the `stellar` binary.
@main
struct Stellar: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "stellar",
        abstract: "Run a node of a Stellar cluster.",
        version: "stellar version \(StellarVersion.description)",
        subcommands: [
            Server.self, Config.self, DoctorCommand.self, HealthCommand.self, NameserverCommand.self,
            AppArmorCommand.self,
        ]
    )

    @Flag(name: [.customShort("D"), .long], help: "Enable debug logging.")
    var debug = false

    static func main() async {
        CStellar_report_crashes()
        let name = CommandLine.arguments.first?.split(separator: "/").last ?? ""
        if name == IPAMPluginRequest.program { IPAMPlugin.run() } else { await main(nil) }
    }
}
