import ArgumentParser
import StellarDaemon

/// `stellar doctor`: what this host lacks to be a node.
struct DoctorCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "doctor",
        abstract: "Check whether this machine can run as a node.",
        discussion:
            "Changes nothing. Works with and without a running daemon. Exits with 1 if there is a problem; warnings do not count."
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
        guard !findings.contains(where: { $0.grade == .problem }) else { throw ExitCode(ExitStatus.failure.rawValue) }
    }
}
