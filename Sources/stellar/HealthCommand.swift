import ArgumentParser
import StellarDaemon
import StellarSystem

/// `stellar health`. Upgrades parse its output, with the binary of the previous version (Packaging/node.sh).
struct HealthCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "health",
        abstract: "Check the health of the local daemon.",
        discussion: """
            Prints the number of peers that the daemon sees, and any problems. Exits with 1 if the daemon does not \
            respond or reports a problem.
            """
    )

    @OptionGroup var settings: ConfigurationOption

    func run() async throws {
        let health = await HostDoctor.health(of: try settings.load())
        if let peers = health.peers { print("peers: \(peers)") }
        for problem in health.problems { print("problem: \(problem)") }
        guard health.problems.isEmpty else { throw ExitCode(DaemonExitStatus.failure.rawValue) }
        print("healthy")
    }
}
