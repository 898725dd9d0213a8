import ArgumentParser
import StellarAPI
import StellarClient
import SwiftProtobuf

struct ApplicationsScale: AppVerb {
    static let configuration = CommandConfiguration.verb(
        commandName: "scale",
        abstract: "Change the number of replicas of a service.",
        usage: "sctl [global options] applications scale <service> <replicas> [--dry-run] [--progress <mode>]",
        discussion: """
            New replicas go to the nodes with the fewest, and the command waits until they are ready. Scaling down \
            removes the highest-numbered replicas. Later deploys keep the new number unless they change 'replicas'.

            EXAMPLES:
              sctl scale shop.web 3  # Run three replicas
              sctl scale shop.web=0  # Stop the service
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var progress: ProgressOption
    @OptionGroup var dry: DryRunOption
    @OptionGroup var waiting: WaitOption

    @Argument(
        help: ArgumentHelp("The service: APP.SERVICE, or APP if the app has only one service.", valueName: "service"),
        completion: NameCompletion.replicas
    )
    var name: String?

    @Argument(help: ArgumentHelp("The number of replicas.", valueName: "replicas"))
    var replicas: String?

    func validate() throws { _ = try wanted() }

    private func wanted() throws -> (name: String, replicas: UInt64) {
        var name = try ApplicationName.required(name)
        var number = replicas
        if number == nil, let equals = name.lastIndex(of: "=") {
            number = String(name[name.index(after: equals)...])
            name = String(name[..<equals])
        }
        guard let number else { throw ValidationError("you must specify a number of replicas") }
        guard let count = UInt64(number) else { throw ValidationError("invalid number of replicas \"\(number)\"") }
        return (name, count)
    }

    func run(with client: ClusterClient) async throws {
        let (name, count) = try wanted()
        let replicas = Int(clamping: count)
        if dry.dryRun { return show(try await client.plan(scaling: name, to: replicas)) }
        try await follow(progress.progress) { try await client.scale(name, to: replicas, progress: $0) }
        try await wait(waiting)
        try await reportApp(name)
    }
}
