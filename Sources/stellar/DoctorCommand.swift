import ArgumentParser
import StellarDaemon
import StellarSystem

/// `stellar doctor`: checks that this host meets the requirements for a node.
struct DoctorCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "doctor",
        abstract: "Check whether this machine can run as a node.",
        discussion: """
            This command changes nothing, and works whether or not the daemon is running. It exits with 1 if it finds \
            a problem. Warnings do not affect the exit code.
            """
    )

    @OptionGroup var settings: ConfigurationOption

    func run() async throws {
        let findings = await HostDoctor.examine(for: try settings.load())
        for finding in findings {
            print(
                finding.grade.rawValue + String(repeating: " ", count: 9 - finding.grade.rawValue.count) + finding.text
            )
            if !finding.remedy.isEmpty { print("         → \(finding.remedy)") }
        }
        guard !findings.contains(where: { $0.grade == .problem }) else {
            throw ExitCode(DaemonExitStatus.failure.rawValue)
        }
    }
}
