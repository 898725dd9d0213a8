import ArgumentParser
import StellarAPI
import StellarClient
import SwiftProtobuf

struct ApplicationsScale: AppVerb {
    static let configuration = CommandConfiguration.verb(
        commandName: "scale",
        abstract: "Change the number of replicas of a service.",
        usage: "sctl [global options] applications scale <service>=<replicas> ... [--dry-run] [--progress <mode>]",
        discussion: """
            New replicas go to the nodes with the fewest, and the command waits until they are ready. Scaling down \
            removes the highest-numbered replicas. Later deploys keep the new number, unless they change 'replicas' \
            or have --scale.

            EXAMPLES:
              sctl scale shop.web 3  # Run three replicas
              sctl scale shop.web=0  # Stop the service
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var project: ProjectOption
    @OptionGroup var progress: ProgressOption
    @OptionGroup var dry: DryRunOption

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
                show(try await client.plan(scaling: name, to: replicas))
            } else {
                try await follow(progress.progress) { try await client.scale(name, to: replicas, progress: $0) }
            }
        }
        guard !dry.dryRun else { return }
        try await reportApps(targets)
    }
}
