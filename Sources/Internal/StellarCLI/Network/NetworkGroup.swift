import ArgumentParser

struct NetworkGroup: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "network",
        abstract: "Show node subnets and the routes between them.",
        subcommands: [NetworkList.self]
    )
}
