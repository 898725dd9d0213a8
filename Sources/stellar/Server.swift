import ArgumentParser
import Logging
import StellarDaemon
import StellarSystem

/// `stellar server`: runs the daemon.
struct Server: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Run the Stellar daemon.",
        discussion: """
            Flags override the configuration file. SIGTERM or SIGINT stops the daemon and leaves containers running. \
            To drain and stop the containers first, send SIGUSR1.

            Only the common flags are listed here. To see all of them, run 'stellar server --help-hidden'.

            EXAMPLES:
              stellar server                             # Create a cluster
              stellar server --peer 10.0.1.33            # Join a cluster
              stellar server --config /etc/stellar.json  # Use a configuration file
            """
    )

    @ParentCommand var parent: Stellar
    @Option(help: ArgumentHelp("The JSON configuration file. To create one, use 'stellar config'.", valueName: "file"))
    var config: String?
    @OptionGroup var flags: ServerFlags

    func run() async throws {
        do {
            var settings = try DefaultConfiguration.load(file: config, flags: flags.arguments)
            if parent.debug { settings.debug = true }
            let logger = Logger(label: "stellar") { StandardErrorLog(label: $0, settings) }
            try await Daemon(settings, logger: logger).run { [config, arguments = flags.arguments] in
                let next = try DefaultConfiguration.load(file: config, flags: arguments)
                try next.validate()
                return next
            }
        } catch {
            StandardErrorLog.fatal("\(error)")
            throw ExitCode(DaemonExitStatus(of: error).rawValue)
        }
    }
}
