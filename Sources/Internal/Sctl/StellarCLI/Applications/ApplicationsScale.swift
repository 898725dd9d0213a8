import ArgumentParser
import StellarAPI
import StellarClient
import SwiftProtobuf

struct ApplicationsScale: AppVerb {
    static let configuration = CommandConfiguration.verb(
        commandName: "scale",
        abstract: "Change the number of replicas of a service.",
        usage: "sctl [global options] applications scale <service>=<replicas> ... [<options>]",
        discussion: """
            New replicas go to the nodes with the fewest, and the command waits until they are ready. Scaling down \
            removes the highest-numbered replicas. Later deploys keep the new number, unless they change 'replicas' \
            or have --scale.

            If each replica would get its own data, as with an image that declares a volume, sctl asks the first time. To \
            accept that in advance, add --allow split-data.

            EXAMPLES:
              sctl scale shop.web 3  # Run three replicas
              sctl scale shop.web=0  # Stop the service
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var project: ProjectOption
    @OptionGroup var progress: ProgressOption
    @OptionGroup var dry: DryRunOption
    @OptionGroup var allow: AllowOption

    @Flag(name: .shortAndLong, help: "Do not ask.")
    var yes: Bool = false

    @Flag(help: .noDeps) var noDeps = false

    @Argument(
        help: ArgumentHelp(
            "A service and its number of replicas, separated by = or a space. APP stands for an app's only service.",
            valueName: "service"
        ),
        completion: NameCompletion.replicas
    )
    var words: [String] = []

    func validate() throws { _ = try wanted() }

    private func wanted() throws -> [(name: String, replicas: Int)] {
        let parts = words.flatMap { $0.split(separator: "=", omittingEmptySubsequences: false) }
        guard !parts.isEmpty, parts.count.isMultiple(of: 2) else {
            throw ValidationError("you must specify a service and a number of replicas, such as web=3")
        }
        return try stride(from: 0, to: parts.count, by: 2).map { index in
            let number = parts[index + 1]
            guard let count = UInt64(number) else { throw ValidationError("invalid number of replicas \"\(number)\"") }
            return (String(parts[index]), Int(clamping: count))
        }
    }

    func run(with client: ClusterClient) async throws {
        let resolver = try resolver(project)
        var counts: [String: Int] = [:]
        for (name, replicas) in try wanted() { counts[try await resolver.target(name, for: .change)] = replicas }
        let targets = try await inStartOrder(counts.keys.sorted())
        for name in targets.filter({ counts[$0] != 0 }) + targets.filter({ counts[$0] == 0 }).reversed() {
            guard let replicas = counts[name] else { continue }
            if dry.dryRun {
                let plan: DeployPlan = try await client.plan(scaling: name, to: replicas)
                warnOfSplits(in: plan)
                show(plan)
            } else {
                let allows: Bool = try await acceptsSplit(of: name, into: replicas, with: client)
                try await follow(progress.progress) {
                    try await client.scale(name, to: replicas, allowingSplitData: allows, progress: $0)
                }
            }
        }
        guard !dry.dryRun else { return }
        try await reportApps(targets)
    }

    /// Whether the user accepts that the replicas get separate data. Without a terminal, the cluster's refusal explains that.
    private func acceptsSplit(of name: String, into replicas: Int, with client: ClusterClient) async throws -> Bool {
        guard !yes, !allow.contains(.risk(.splitData)) else { return true }
        guard replicas > 1, console.isInteractive, warnOfSplits(in: try await client.plan(scaling: name, to: replicas))
        else { return false }
        guard console.confirm("Scale anyway?") else { throw Failure("\(name) was not scaled", status: .conflict) }
        return true
    }

    /// - Returns: whether the plan has any.
    @discardableResult
    private func warnOfSplits(in plan: DeployPlan) -> Bool {
        let splits: [DeployRisk] = plan.risks.filter { $0.kind == .splitData }
        for split in splits { console.warn(split.message) }
        return !splits.isEmpty
    }
}
