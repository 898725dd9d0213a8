import ArgumentParser
import Glibc
import StellarSimulator

/// The cluster simulator. `sctl simulate` starts it.
@main
struct SimulateCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "stellar-simulator",
        abstract: "Show what failures would do to apps, without a cluster (see: sctl simulate --help)."
    )

    @Argument(help: "A file with nodes, apps and a script of failures.") var scenario: String?
    @Option(help: "Also draw the timeline into this file.") var svg: String?
    @Option(help: "Instead of a file: check the invariants in random runs, such as 7,9,100-200.") var seeds: String?
    @Flag(help: "With --seeds: each run has 20 short schedules of rollouts, splits and kills.") var rollouts = false
    @Flag(help: "With --seeds: each run has 20 short schedules of volume commands, partitions, crashes and lost disks.")
    var volumes = false

    func validate() throws {
        guard (scenario == nil) != (seeds == nil), scenario != nil || svg == nil else {
            throw ValidationError("name either a scenario, with or without --svg, or --seeds")
        }
        guard [rollouts, volumes].count(where: { $0 }) <= (seeds == nil ? 0 : 1) else {
            throw ValidationError("use at most one of --rollouts and --volumes, together with --seeds")
        }
    }

    func run() async throws {
        // A seed gives the same run only if sets have the same order, which a program cannot choose after its start.
        if getenv("SWIFT_DETERMINISTIC_HASHING") == nil {
            setenv("SWIFT_DETERMINISTIC_HASHING", "1", 1)
            execv("/proc/self/exe", CommandLine.unsafeArgv)
        }
        if let scenario { print(try await Simulator.play(scenario, picture: svg)) }
        let focus: DaemonScenario.Focus = volumes ? .volumes : rollouts ? .rollouts : .everything
        if let seeds, try await !Simulator.check(seeds: seeds, focus: focus, report: { print($0) }) {
            throw ExitCode.failure
        }
    }
}
