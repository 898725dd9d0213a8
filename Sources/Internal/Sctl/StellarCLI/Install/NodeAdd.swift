import ArgumentParser
import StellarAPI
import StellarCore

struct NodeAdd: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "add",
        abstract: "Install Stellar on a server over SSH, and add it to the cluster.",
        usage: "sctl [global options] node add [options] <[user@]host>",
        discussion: """
            The server uses the cluster's overlay. With WireGuard, which is the default, it needs no inbound ports, \
            but must reach one node on 9000/tcp and 7947/udp. If no public node is up, the nodes may reach the server \
            on these ports instead. With 'routes', all nodes must share a private subnet, and reach each other on \
            9000/tcp, 7946/tcp and 7946/udp.

            The command lists each port that becomes public on the server. It asks first if a port has been private \
            so far.

            It is safe to run this command again. If the server is already in the cluster, it saves the SSH address, \
            and reinstalls missing packages and services. \
            If the server has lost contact with a WireGuard cluster, it also gives it a current peer.

            EXAMPLES:
              sctl node add root@203.0.113.8
              sctl node add ubuntu@203.0.113.9 --name node-3
            """
    )

    @OptionGroup var options: InstallOptions
    @Flag(
        name: .shortAndLong,
        help: "Do not ask before a private port becomes public, or a node rejoins after a rotation."
    ) var yes = false
    @OptionGroup(title: "Global options") var globals: GlobalOptions

    func run() async throws {
        let context: SavedContext = try globals.managedContext()
        var enrollment: Enrollment = try await Enrollment(options, by: self, context: context, isAccepted: yes)
        try await enrollment.run()
        // Connecting tells the cluster the new SSH address.
        try? await withClient { _ in }
        let installer = enrollment.installer
        try installer.noteProblems()
        if enrollment.isReconnected {
            return report(
                installer.name,
                "reconnected",
                "\(installer.name) is connected to the cluster again.".singleLine
            )
        }
        if installer.isRepaired { return report(installer.name, "repaired", "Repaired \(installer.name).".singleLine) }
        if installer.isNew, installer.configuration["Overlay"] == nil {
            console.note("Traffic between the nodes is not encrypted. To encrypt it: \(Remedy("cluster", "encrypt"))")
        }
        let network = enrollment.overlay == "routes" ? "direct routing" : "overlay \(enrollment.overlay)"
        let (outcome, text) =
            installer.isNew
            ? ("added", "joined the cluster (\(network)).")
            : ("unchanged", "is already in the cluster (\(network)). Its SSH address is recorded.")
        report(installer.name, outcome, "\(installer.name) \(text)".singleLine)
    }
}
