import ArgumentParser
import StellarAPI

struct ContextGroup: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "context",
        abstract: "The clusters that this machine knows.",
        discussion: """
            Without --addr, and without a daemon on this machine, sctl calls the cluster of the context in use. --context NAME, or \
            STELLAR_CONTEXT, uses another one for one command.
            """,
        subcommands: [ContextList.self, ContextAdd.self, ContextUse.self, ContextRemove.self]
    )
}

extension ParsableCommand {
    /// Prints the selected context, and warns if a local daemon takes precedence over it.
    fileprivate static func report(_ name: String) {
        Console.current.print("using \(name)")
        guard StellarEndpoint.socket != nil else { return }
        Console.current.note(
            "sctl calls the daemon of this machine by default; to use this context, add --context \(name)"
        )
    }
}

struct ContextList: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "list",
        abstract: "List the contexts.",
        aliases: ["ls"]
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    private struct Row: JSONMessage {
        var context: SavedContext
        var isUsed: Bool

        var members: KeyValuePairs<String, any JSONValue> {
            ["name": context.name, "in_use": isUsed, "address": context.target]
        }
    }

    func run() {
        let current = SavedContext.current()?.name
        let console = globals.style.printing(to: .current, quiet: globals.quiet)
        let rows = SavedContext.all().map { Row(context: $0, isUsed: $0.name == current) }
        switch globals.output {
        case .table:
            var table = Table(["NAME", "IN USE", "ADDRESS"], minimumWidth: 8)
            for row in rows { table.add(row.context.name, row.isUsed ? "*" : "", row.context.target) }
            console.writeOut(table.text)
        case .json: console.print(rows.jsonText)
        }
    }
}

struct ContextAdd: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "add",
        abstract: "Add a cluster by the address of a node, and use it.",
        discussion: """
              sctl context add home ssh://root@10.0.1.33

            For a cluster that gave you a file: sctl login --name NAME FILE
            """
    )

    @Argument(help: "A name for it.") var name: String
    @Argument(help: "HOST:PORT, unix:///PATH or ssh://[USER@]HOST.") var address: String

    func run() throws {
        try SavedContext.save(name, address: address)
        Self.report(name)
    }
}

struct ContextUse: ParsableCommand {
    static let configuration = CommandConfiguration(commandName: "use", abstract: "Use another cluster from now on.")

    @Argument(help: "Its name, as 'context list' has it.", completion: NameCompletion.contexts) var name: String

    func run() throws {
        try SavedContext.use(name)
        Self.report(name)
    }
}

struct ContextRemove: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "remove",
        abstract: "Forget a cluster.",
        aliases: ["rm", "delete"]
    )

    @Argument(help: "Its name, as 'context list' has it.") var name: String

    func run() throws {
        try SavedContext.named(name).remove()
        Console.current.print("removed \(name)")
    }
}
