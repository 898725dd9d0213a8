import ArgumentParser
import StellarAPI
import StellarClient
import StellarCore
import StellarPlatform
import StellarRPC
import SwiftProtobuf

struct ClusterInit: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "init",
        abstract: "Install Stellar on a server over SSH, and create a cluster.",
        usage:
            "sctl cluster init [--context <name>] [options] <[user@]host>\n"
            + "sctl cluster init --restore <url> [--at <id|time>] [--rehearsal] [--yes] <[user@]host>",
        discussion: """
            The server needs Debian 12 or later. Ubuntu 22.04 or later is accepted, but untested. Connect as root or \
            as a user who can run sudo. The new cluster becomes your current context, which is named after the node \
            unless you pass --context.

            It is safe to run this command again. If the server is already a node, it reinstalls missing \
            packages and services, and logs you in.

            With --restore, the server gets the apps, data, certificates and logins of a lost cluster from its \
            backups. If the restore is interrupted, run the same command again to continue. Once all data is back, \
            the server becomes your current context, and old servers that start again refuse changes. A single server \
            whose store is damaged can restore itself, and keeps its volumes. The app of a site waits for a node of that \
            site, and the command then exits with 10.

            EXAMPLES:
              sctl cluster init root@203.0.113.7
              sctl cluster init ubuntu@vm.example.com --context production
              sctl cluster init root@203.0.113.9 --restore s3:s3.amazonaws.com/my-backups
            """
    )

    @OptionGroup var options: InstallOptions

    @Option(
        help: ArgumentHelp(
            "How nodes reach each other: 'wireguard' encrypts their traffic. 'routes' does not, and needs all nodes in "
                + "one private subnet. (default: wireguard)",
            valueName: "overlay"
        )
    )
    var overlay: String?

    @Option(help: ArgumentHelp("Restore a cluster from the backups at this location.", valueName: "url"))
    var restore: String?

    @Option(
        help: ArgumentHelp(
            "The backup to restore: its id, or a time in UTC. (default: the latest)",
            valueName: "id|time"
        )
    )
    var at: String?

    @Flag(
        help:
            "Test the restore. The copy makes no backups, sends no alerts, orders no certificates and runs no schedules."
    )
    var rehearsal = false

    @Flag(name: .shortAndLong, help: "Do not ask before a restore makes a private port public.") var yes = false

    @OptionGroup var storageOptions: BackupStorageOptions
    @OptionGroup(title: "Global options") var globals: GlobalOptions

    func validate() throws {
        if restore == nil, at != nil || rehearsal { throw ValidationError("--at and --rehearsal need --restore URL") }
        if let overlay, !["wireguard", "routes"].contains(overlay) {
            throw ValidationError("--overlay: unknown value \(quoted(overlay)); use wireguard or routes")
        }
    }

    func run() async throws {
        let storage = try restore.map { try storageOptions.storage(at: $0, needsPassword: true) }
        var installer = try NodeInstaller(options)
        let (node, target) = (installer.name, installer.host.target)
        let known = SavedContext.all().first { $0.ownNodes.values.contains(target) }
        let name = globals.context ?? known?.name ?? node
        let existing = try? SavedContext.named(name)
        // A reinstalled server may replace its own context, unless other nodes are still in that one.
        if let existing,
            existing.isLogin || !existing.nodes.values.contains(target) || installer.isNew && existing.nodes.count > 1
        {
            throw Failure(
                "this machine already has a cluster named \(name); choose another name with --context, or add the server "
                    + "to that cluster with: \(Remedy("node", "add", options.host))",
                status: .conflict
            )
        }
        try SavedContext.check(name)
        try installer.configureFirstNode(overlay: overlay)
        try installer.install()
        installer.setAddress(installer.facts.network.preferred)
        try installer.findPublicAddress()
        installer.noteAddresses()
        if let storage, !rehearsal { try retireDamagedStore(on: installer.host, restoringFrom: storage) }
        try installer.start()
        let previous = SavedContext.current()?.name
        if existing == nil || installer.isNew { try SavedContext.save(name, address: "\(target)") }
        try SavedContext.named(name).setHost(target, of: node)
        // The next deploy must not go to a rehearsal, or to a server whose restore failed.
        try SavedContext.use(previous ?? name)
        if let storage { return try await restore(from: storage, with: installer, context: name) }
        try SavedContext.use(name)
        try await withClient(.context(name)) { _ = try await $0.version() }
        try installer.noteProblems()
        let (outcome, text) =
            if installer.isNew { ("created", "Created a cluster on \(node)") } else if installer.isRepaired {
                ("repaired", "Repaired \(node)")
            } else { ("unchanged", "\(node) is already part of a cluster") }
        report(
            node,
            outcome,
            "\(text). You are logged in (context \(name)).".singleLine
        )
        let options = StellarEndpoint.socket == nil ? [] : ["--context", name]
        console.note("Next, in a directory with a compose file: \(Remedy(arguments: options + ["deploy"]))".singleLine)
        console.note("To add another server: \(Remedy(arguments: options + ["node", "add", "USER@HOST"]))".singleLine)
    }

    /// Does nothing if the store is intact, and fails if the server cannot read the backup.
    private func retireDamagedStore(on host: RemoteHost, restoringFrom storage: BackupStorage) throws {
        var request = BackupRestoreClusterRequest()
        request.storage = storage
        request.at = at ?? ""
        let output = try host.run("retire_store", input: request.jsonString() + "\n")
        guard let kept = output.split(separator: "\n").last else { return }
        console.note("Moved the damaged store to \(kept). The volumes keep their data.".singleLine)
    }

    private func restore(from storage: BackupStorage, with installer: NodeInstaller, context: String) async throws {
        // The user may interrupt the restore, and never see its last lines.
        console.note(Self.destination(restored: context).singleLine)
        let result: BackupEvent
        do {
            result = try await restore(from: storage, on: installer.host, context: context)
        } catch {
            var failure = Failure(error, endpoint: try? .context(context))
            if failure.status == .unavailable {
                failure.notes.append("To continue the restore, run this command again.")
            }
            failure.notes.append(Self.destination(restored: context))
            throw failure
        }
        if !rehearsal { try SavedContext.use(context) }
        try? installer.noteProblems()
        let notes = nextSteps(address: installer.address) + [Self.destination(restored: context)]
        try Self.check(result, notes: notes)
        let outcome = "Restored backup \(result.backup.id) on \(installer.name) (context \(context))."
        report(installer.name, "restored", outcome.singleLine)
        for note in notes { console.note(note.singleLine) }
    }

    /// Throws if a finished restore has left apps that do not run, or that wait for their sites.
    static func check(_ result: BackupEvent, notes: [String]) throws {
        guard let problems = (result.notRunning + result.awaitedSites).nonEmpty else { return }
        throw Failure(
            problems,
            status: result.notRunning.isEmpty ? .waitingForNode : .notRunning,
            notes: ["The rest of the cluster is restored."] + notes
        )
    }

    /// Says which cluster a command without options reaches. It follows the order of `StellarEndpoint.standard()`.
    static func destination(
        restored: String,
        current: String? = SavedContext.currentName,
        socket: String? = StellarEndpoint.socket,
        variable: (String) -> String? = { environmentVariable($0) }
    ) -> String {
        let other: String? =
            if let name = variable("STELLAR_CONTEXT") {
                name == restored ? nil : "the context \(name) (from STELLAR_CONTEXT)"
            } else if let address = variable("STELLAR_ADDR") {
                "\(address) (from STELLAR_ADDR)"
            } else if socket != nil || current == nil {
                "the daemon on this machine"
            } else {
                current.flatMap { $0 == restored ? nil : "the context \($0)" }
            }
        guard let other else { return "Your commands go to the new server (context \(restored))." }
        return
            "Your commands still go to \(other). To reach the new server, use: \(Remedy("--context", restored, "COMMAND"))"
    }

    /// Returns the last event.
    private func restore(from storage: BackupStorage, on host: RemoteHost, context: String) async throws -> BackupEvent
    {
        var request = BackupRestoreClusterRequest()
        request.storage = storage
        request.at = at ?? ""
        request.rehearsal = rehearsal
        request.context = context
        request.allowPublicPorts = yes
        func call() async throws -> BackupEvent {
            // A restore changes the ID of the server's cluster.
            SavedContext.forgetCluster(of: context)
            var (last, step) = (BackupEvent(), "")
            try await console.showingBackup { show in
                try await withClient(.context(context), limit: nil) { client in
                    try await client.backups.restoreCluster(request) { message in
                        for event in BackupProgress.all(in: message, after: &step) { await show(event) }
                        last = message
                    }
                }
            }
            return last
        }
        var result = try await call()
        if !result.exposedServices.isEmpty {
            let advice = "To keep them private, restore on a server without a public address."
            try confirmExposure(of: result.exposedServices, on: host.name, advice: [advice])
            request.allowPublicPorts = true
            result = try await call()
        }
        if result.needsRestart {
            console.note("Restarting Stellar with the cluster's certificate authority")
            try host.run("start", ["restart"])
            result = try await call()
        }
        guard result.hasBackup else { throw Failure("the restore did not finish; run this command again to continue") }
        return result
    }

    private func nextSteps(address: String) -> [String] {
        guard !rehearsal else {
            return ["This rehearsal makes no backups, sends no alerts, orders no certificates and runs no schedules."]
        }
        return [
            "Scheduled backups are on. Next, point your DNS records at this server.",
            "On each other machine that was logged in to the old cluster, run: \(Remedy("login", "--addr", address)) ~/.config/stellar/login",
            "On those that used SSH: \(Remedy("context", "add", "NAME", "ssh://USER@HOST"))",
            "To add another server: \(Remedy("node", "add", "USER@HOST"))",
        ]
    }
}
