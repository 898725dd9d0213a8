import ArgumentParser
import Glibc
import StellarSimulator

/// The cluster simulator. `make sim` starts it.
@main
struct SimulateCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "stellar-simulator",
        abstract: "Check invariants in simulated clusters of daemons."
    )

    @Option(help: "The seeds to run, such as 7,9,100-200.") var seeds: String
    @Flag(help: "Each run has 20 short schedules of rollouts, splits and kills.") var rollouts = false
    @Flag(help: "Each run has 20 short schedules of volume commands, partitions, crashes and lost disks.")
    var volumes = false
    @Flag(help: "Each run is a year of deploys, backups, restores and undos, compared with a model.")
    var backups = false
    @Flag(help: "Each run adds nodes at several sites, with commands, drains and partitions, compared with a model.")
    var growth = false
    @Flag(help: "Each run deploys, rolls back and restores sites that go offline, compared with a model.")
    var sites: Bool = false

    private var chosen: [DaemonScenario.Focus] {
        let flags: [(isSet: Bool, focus: DaemonScenario.Focus)] = [
            (rollouts, .rollouts), (volumes, .volumes), (backups, .backups), (growth, .growth), (sites, .sites),
        ]
        return flags.filter(\.isSet).map(\.focus)
    }

    func validate() throws {
        guard chosen.count <= 1 else {
            throw ValidationError("use at most one of --rollouts, --volumes, --backups, --growth and --sites")
        }
    }

    func run() async throws {
        // A seed gives the same run only if sets have the same order, which a program cannot choose after its start.
        if getenv("SWIFT_DETERMINISTIC_HASHING") == nil {
            setenv("SWIFT_DETERMINISTIC_HASHING", "1", 1)
            execv("/proc/self/exe", CommandLine.unsafeArgv)
        }
        if try await !Simulator.check(seeds: seeds, focus: chosen.first ?? .everything, report: { print($0) }) {
            throw ExitCode.failure
        }
    }
}
