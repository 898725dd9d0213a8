import StellarClient
import StellarCore

/// Asks the questions of a deploy. Without a terminal, it collects them, so that one refusal names all the missing flags.
struct DeployPrompts: MountPrompts {
    private let deploy: Deploy
    private var problems: [String] = []
    private var advice: [String] = []

    init(for deploy: Deploy) { self.deploy = deploy }

    private var console: Console { deploy.console }
    private var canAsk: Bool { console.isInteractive && !deploy.dry.dryRun }

    /// Throws if a question is unanswered. A dry run only prints it.
    func finish() throws {
        guard problems.isEmpty || deploy.dry.dryRun else {
            throw Failure(problems.map(\.singleLine), status: .conflict, notes: ["Nothing was deployed."] + advice)
        }
        for problem in problems { console.warn(problem) }
        for line in advice { console.note(line) }
    }

    func note(_ text: String) { console.note(text.singleLine) }
    func warn(_ text: String) { console.warn(text) }

    mutating func confirm(_ risk: String) throws { try confirm([risk]) }

    mutating func confirm(_ risks: [String]) throws {
        guard !risks.isEmpty else { return }
        guard canAsk || deploy.yes else {
            problems += risks
            return advice.append("To deploy anyway, add --yes.")
        }
        for risk in risks { console.warn(risk) }
        guard deploy.yes || console.confirm("Deploy anyway?") else {
            throw Failure("nothing was deployed", status: .conflict)
        }
    }

    mutating func chooseUntracked(in source: String, situation: String) -> UntrackedFiles {
        let choices: KeyValuePairs<UntrackedFiles, String> = [
            .never: "   they are local data, such as a development database",
            .once: "    they are initial data: send them now, and not again",
            .always: "  they are build output or configuration",
        ]
        let question =
            "Should deploys send untracked files for the mount \(source.singleLine)? The cluster remembers the answer."
        if canAsk {
            console.warn(situation)
            let text = ([question] + choices.map { "  \($0.rawValue)\($1)" } + ["Type never, once or always:"]).joined(
                separator: "\n"
            )
            if let choice = UntrackedFiles(rawValue: console.ask(text)) { return choice }
        }
        problems.append(situation)
        advice +=
            ["\(question) Add one of these:"] + choices.map { "  \($0.flag(for: source.singleLine))\($1)" }
        return .never
    }

    mutating func resolve(conflicts: [String], in source: String) -> ConflictResolution {
        if deploy.onConflict != nil || canAsk {
            for conflict in conflicts { console.warn(conflict) }
            if let choice = deploy.onConflict { return choice }
            if console.confirm("Leave all of \(source.singleLine) as it is in the cluster?") { return .skip }
            if console.confirm("Keep only these files as they are, and deploy the other local changes?") {
                return .keep
            }
            if console.confirm("Make these files in the cluster match the local ones?") { return .overwrite }
        }
        problems += conflicts
        advice += [
            "To look at the cluster's version, use sctl cp. Then add one of these:",
            "  --on-conflict keep       keeps the cluster's version of these files",
            "  --on-conflict overwrite  makes these files match the local ones",
            "  --on-conflict skip       ignores all local changes to \(source.singleLine)",
        ]
        return .skip
    }
}
