import StellarClient
import StellarCore

/// Asks the questions of a deploy on the terminal.
struct TerminalPrompts: DeployPrompts {
    fileprivate static let untrackedChoices: KeyValuePairs<UntrackedFiles, String> = [
        .never: "   they are local data, such as a development database",
        .once: "    they are initial data: send them now, and not again",
        .always: "  they are build output or configuration",
    ]

    fileprivate static func untrackedQuestion(for mount: String) -> String {
        "Should deploys send untracked files for the mount \(mount.singleLine)? The cluster remembers the answer."
    }

    let console: Console

    func accepts(_ risks: [DeployRisk]) throws -> Bool {
        for risk in risks { console.warn(risk.message) }
        guard console.confirm("Deploy anyway?") else { throw Failure("nothing was deployed", status: .conflict) }
        return true
    }

    func untrackedFiles(in mount: String, details: String) -> UntrackedFiles? {
        console.warn(details)
        let choices = Self.untrackedChoices.map { "  \($0.rawValue)\($1)\n" }.joined()
        return UntrackedFiles(
            rawValue: console.ask("\(Self.untrackedQuestion(for: mount))\n\(choices)Type never, once or always:")
        )
    }

    func resolution(in mount: String, conflicts: [String]) -> ConflictResolution? {
        for conflict in conflicts { console.warn(conflict) }
        if console.confirm("Leave all of \(mount.singleLine) as it is in the cluster?") { return .skip }
        if console.confirm("Keep only these files as they are, and deploy the other local changes?") { return .keep }
        return console.confirm("Make these files in the cluster match the local ones?") ? .overwrite : nil
    }
}

extension [DeployQuestion] {
    /// The lines that name the flags which answer these questions.
    var advice: [String] {
        var lines: [String] = []
        var kinds: [DeployRisk.Kind] = []
        for question in self {
            switch question {
            case .risk(let risk): kinds.append(risk.kind)
            case .untrackedFiles(let mount, _):
                lines.append("\(TerminalPrompts.untrackedQuestion(for: mount)) Add one of these:")
                lines += TerminalPrompts.untrackedChoices.map { "  \($0.flag(for: mount.singleLine))\($1)" }
            case .conflicts(let mount, _):
                lines += [
                    "To look at the cluster's version, use \(Remedy("cp")). Then add one of these:",
                    "  --on-conflict keep       keeps the cluster's version of these files",
                    "  --on-conflict overwrite  makes these files match the local ones",
                    "  --on-conflict skip       ignores all local changes to \(mount.singleLine)",
                ]
            }
        }
        return (kinds.isEmpty ? [] : ["To deploy anyway, add \(Consent.option(for: kinds))"]) + lines
    }
}
