import ArgumentParser
import Glibc
import StellarDaemon
import StellarSystem

/// Chooses the configuration for a command that examines this host.
struct ConfigurationOption: ParsableArguments {
    private static let standardFile = "/etc/stellar.json"

    @Option(
        help: ArgumentHelp(
            "The daemon's configuration file. (default: the running daemon's settings, or \(standardFile))",
            valueName: "file"
        )
    )
    var config: String?

    func load() throws -> DaemonConfiguration {
        do {
            if config == nil, let server = Self.runningServer() {
                return try DefaultConfiguration.load(file: server.config, flags: server.flags.arguments)
            }
            let file = config ?? (access(Self.standardFile, R_OK) == 0 ? Self.standardFile : nil)
            return try DefaultConfiguration.load(file: file, flags: [:])
        } catch {
            StandardErrorLog.fatal("\(error)")
            throw ExitCode(DaemonExitStatus(of: error).rawValue)
        }
    }

    /// Parses the command line of the running daemon, and enters its working directory to resolve relative paths.
    private static func runningServer() -> Server? {
        for process in HostDoctor.daemonProcesses() {
            guard let server = try? Stellar.parseAsRoot(process.arguments) as? Server else { continue }
            _ = chdir("/proc/\(process.pid)/cwd")
            return server
        }
        return nil
    }
}
