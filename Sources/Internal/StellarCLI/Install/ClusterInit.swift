import ArgumentParser
import StellarAPI

struct ClusterInit: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "init",
        abstract: "Install Stellar on a server over SSH, and create a cluster.",
        usage:
            "sctl cluster init [--context <name>] [--name <name>] [--advertise-addr <ip>] [--binary <file>] <[user@]host>",
        discussion: """
            The server needs Debian 12 or later, or Ubuntu 22.04 or later. Connect as root or as a user who can run \
            sudo. The new cluster becomes your current context, which is named after the node unless you pass \
            --context.

            It is safe to run this command again. If the server is already a node, it installs nothing and logs you \
            in.

            EXAMPLES:
              sctl cluster init root@203.0.113.7
              sctl cluster init ubuntu@vm.example.com --context production
            """
    )

    @OptionGroup var options: InstallOptions
    @OptionGroup(title: "Global options") var globals: GlobalOptions

    func run() async throws {
        var installer = try NodeInstaller(options)
        let (node, target) = (installer.name, installer.host.target)
        let known = SavedContext.all().first { $0.nodes.values.contains(target) }
        let name = globals.context ?? known?.name ?? node
        let existing = try? SavedContext.named(name)
        // A reinstalled server may replace its own context, unless other nodes are still in that one.
        if let existing, !existing.nodes.values.contains(target) || installer.isNew && existing.nodes.count > 1 {
            throw Failure(
                "this machine already has a cluster named \(name); choose another name with --context, or add the server "
                    + "to that cluster with: sctl node add \(options.host)",
                status: .conflict
            )
        }
        try SavedContext.check(name)
        try installer.install()
        try installer.start()
        if existing == nil || installer.isNew { try SavedContext.save(name, address: "\(target)") }
        try SavedContext.named(name).setHost(target, of: node)
        try SavedContext.use(name)
        let health = try await withClient(.context(name)) { try await $0.health.health() }
        for problem in health.problems { console.note("Warning: \(problem)".singleLine) }
        let outcome = installer.isNew ? "Created a cluster on \(node)" : "\(node) is already part of a cluster"
        report(
            node,
            installer.isNew ? "created" : "unchanged",
            "\(outcome). You are logged in (context \(name)).".singleLine
        )
        let sctl = StellarEndpoint.socket == nil ? "sctl" : "sctl --context \(name)"
        console.note("Next, in a directory with a compose file: \(sctl) deploy".singleLine)
        console.note("To add another server: \(sctl) node add USER@HOST".singleLine)
    }
}
