import ArgumentParser
import StellarDaemon
import StellarSystem

/// `stellar check-backup`. A server with a damaged store has no daemon to ask, so Packaging/node.sh runs this instead.
struct CheckBackupCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "check-backup",
        abstract: "Check that a backup can be read. Standard input has a RestoreCluster request, as one line of JSON.",
        shouldDisplay: false
    )

    @OptionGroup var settings: ConfigurationOption

    func run() async throws {
        let configuration = try settings.load()
        do { try await Daemon.checkBackup(request: readLine() ?? "", for: configuration) } catch {
            print(error)
            throw ExitCode(DaemonExitStatus.failure.rawValue)
        }
    }
}
