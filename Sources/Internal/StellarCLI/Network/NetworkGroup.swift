import ArgumentParser

struct NetworkGroup: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "network",
        abstract: "Show or encrypt the network between nodes.",
        subcommands: [NetworkList.self, NetworkEncrypt.self]
    )
}
