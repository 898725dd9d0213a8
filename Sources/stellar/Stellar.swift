import ArgumentParser
import CStellarCrash
import Glibc
import StellarAPI
import StellarDaemon
import StellarHost
import StellarNet

/// The root command of the `stellar` binary.
@main
struct Stellar: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "stellar",
        abstract: "Run a node of a Stellar cluster.",
        version: "stellar version \(StellarVersion.description)",
        subcommands: [
            Server.self, Config.self, DoctorCommand.self, HealthCommand.self, NameserverCommand.self,
            AppArmorCommand.self, CheckBackupCommand.self,
        ]
    )

    @Flag(name: [.customShort("D"), .long], help: "Enable debug logging.")
    var debug = false

    static func main() async {
        CStellar_report_crashes()
        // The system call filter keeps Dispatch from setting the priority of its threads. That is harmless, but Dispatch would log
        // each failure. No thread starts before the first `await`.
        setenv("LIBDISPATCH_LOG", "NO", 0)
        let name = CommandLine.arguments.first?.split(separator: "/").last ?? ""
        if name == IPAMPluginRequest.program { IPAMPlugin.run() } else { await main(nil) }
    }
}
