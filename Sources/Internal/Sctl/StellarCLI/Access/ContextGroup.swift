import ArgumentParser
import StellarAPI

struct ContextGroup: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "context",
        abstract: "Manage saved clusters and switch between them.",
        discussion: """
            A context is a saved connection to a cluster. sctl uses the current context unless you pass --addr or \
            this machine runs a daemon. To choose a context for one command, pass --context NAME or set \
            STELLAR_CONTEXT.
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
            "sctl uses this machine's daemon by default; to use this context, add --context \(name)"
        )
    }
}

struct ContextList: Verb {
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

    func run() async {
        let current = SavedContext.current()?.name
        let rows = SavedContext.all().map { Row(context: $0, isUsed: $0.name == current) }
        render(rows) {
            var table = Table(["NAME", "IN USE", "ADDRESS"], minimumWidth: 8)
            for row in rows { table.add(row.context.name, row.isUsed ? "*" : "", row.context.target) }
            return table.text
        }
    }
}

struct ContextAdd: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "add",
        abstract: "Add a context from a node's address, and switch to it.",
        discussion: """
            An ssh:// address uses your SSH keys and configuration. The user must be root or a member of the daemon's \
            admin group. If the daemon's socket is not at the default path, append its path. To add a context from a \
            login file, use 'sctl login'.

            EXAMPLES:
              sctl context add home ssh://root@10.0.1.33
              sctl context add lab ssh://root@lab/srv/stellar.sock
            """
    )

    @Argument(help: "A name for the context.") var name: String
    @Argument(help: "The daemon's address: ssh://[USER@]HOST[:PORT] or unix:///PATH.") var address: String

    func run() throws {
        try SavedContext.save(name, address: address)
        Self.report(name)
    }
}

struct ContextUse: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "use",
        abstract: "Switch to another context.",
        discussion: """
            If this machine runs a daemon, sctl still connects to that daemon unless you pass --context.

            EXAMPLES:
              sctl context use production
            """
    )

    @Argument(help: "The context's name, from 'sctl context list'.", completion: NameCompletion.contexts)
    var name: String

    func run() throws {
        try SavedContext.use(name)
        Self.report(name)
    }
}

struct ContextRemove: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "remove",
        abstract: "Remove a context from this machine.",
        discussion: """
            This does not change the cluster or revoke your access to it.

            EXAMPLES:
              sctl context remove staging
            """,
        aliases: ["rm", "delete"]
    )

    @Argument(help: "The context's name, from 'sctl context list'. (default: the current one)") var name: String?

    func run() throws {
        guard let context = try name.map(SavedContext.named) ?? SavedContext.current() else {
            throw Failure("you are not logged in")
        }
        try context.remove()
        Console.current.print("removed \(context.name)")
    }
}
