import ArgumentParser
import StellarAPI
import StellarClient
import StellarCore
import StellarRPC
import SwiftProtobuf

struct ApplicationsDelete: AppVerb {
    static let configuration = CommandConfiguration.verb(
        commandName: "delete",
        abstract: "Remove an app, a service or a replica.",
        usage: "sctl [global options] applications delete [<name> ...] [--volumes] [options]",
        discussion: """
            Each container gets its image's stop signal (SIGTERM by default), and SIGKILL after the grace period. \
            Volumes and secrets are kept, unless you add --volumes. Replicas on an unreachable node are removed when the node comes back. \
            A removed service stays removed until a deploy that has it succeeds.

            EXAMPLES:
              sctl rm shop        # Remove the whole app
              sctl rm -v shop     # Also move its volumes and secrets to the trash
              sctl rm shop.web.2  # Remove one replica, which scales the service down
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var project: ProjectOption
    @OptionGroup var progress: ProgressOption
    @OptionGroup var dry: DryRunOption

    @Argument(help: .selection, completion: NameCompletion.replicas) var names: [String] = []

    @Flag(name: .shortAndLong, help: "Do not ask. sctl asks unless you give full names.")
    var yes = false

    @Flag(
        name: .shortAndLong,
        help: "Also move an app's volumes and secrets, or a service's anonymous volumes, to the trash. This asks first."
    )
    var volumes = false

    /// An app's data in the cluster.
    private struct AppData: CustomStringConvertible {
        var volumes: [String]
        var secrets: [String]

        init(of app: String, with client: ClusterClient) async throws {
            volumes = Set(try await client.volumeIDs(of: app).map { "\($0)" }).sorted()
            secrets = try await client.query { try await $0.secrets.list(.with { $0.name = app }) }.secrets.map(\.name)
        }

        var description: String {
            [("volume", volumes), ("secret", secrets)].filter { !$1.isEmpty }.map { noun, names in
                "the \(noun)\(names.count == 1 ? "" : "s") \(names.map { $0.drop { $0 != "." }.dropFirst() }.joined(separator: ", "))"
            }.joined(separator: ", and ")
        }
    }

    private func removeWithData(_ apps: [String], with client: ClusterClient, resolver: NameResolver) async throws {
        var found: [(app: String, exists: Bool, data: AppData)] = []
        for app in apps {
            guard Selection(app)?.service == nil else {
                throw ValidationError("--volumes takes either apps or services, not both")
            }
            let (exists, data) = (try await client.existingApp(app) != nil, try await AppData(of: app, with: client))
            guard exists || !data.description.isEmpty else { throw Failure("app \(app) not found", status: .notFound) }
            found.append((app, exists, data))
        }
        let subjects = found.map { $0.app + ($0.data.description.isEmpty ? "" : " with \($0.data)") }
        guard !dry.dryRun else { return console.print("Would remove \(subjects.joined(separator: "; "))".singleLine) }
        try resolver.confirm("Remove", subjects, yes: yes)
        var removals = Removals(by: self, showing: progress.progress)
        for (app, exists, _) in found {
            if exists { try await removals.run { try await client.delete(app, progress: $0) } }
            let data = try await AppData(of: app, with: client)
            try await delete(data.volumes, of: app, with: client)
            // If a volume stays, so do its passwords.
            _ = try await client.concurrently(data.secrets) {
                try await client.deleteSecret($0, allowingGeneratedSecret: true)
            }
            report(app, "deleted")
            guard !data.description.isEmpty else { continue }
            console.note(
                "The trash keeps its data for a day, if disk space allows. To get it back: \(Remedy("volumes", "undelete", app))"
            )
        }
        try removals.finish()
    }

    /// Moves volumes to the trash. If any is left, the error says what has happened to the others.
    private func delete(_ volumes: [String], of app: String, with client: ClusterClient) async throws {
        let left: [(volume: String, error: StellarError)] = try await client.deleteVolumes(volumes)
        guard let first = left.first else { return }
        var failure: Failure = Failure(first.error, endpoint: try? globals.endpoint())
        if left.count < Set(volumes).count {
            failure.notes.append(
                "The other volumes are in the trash. To get them back: \(Remedy("volumes", "undelete", app)). "
                    + "To see those that are left: \(Remedy("volumes", "list", app))"
            )
        }
        throw failure
    }

    /// As in Compose, named volumes stay.
    private func removeWithAnonymousVolumes(
        _ names: [String],
        with client: ClusterClient,
        resolver: NameResolver
    ) async throws {
        var found: [(name: String, volumes: [VolumeID])] = []
        for name in try await inStartOrder(names).reversed() {
            guard let selection = Selection(name) else { continue }
            let app: App = try await client.definition(of: selection.app).app
            let own: [VolumeID] = try await client.volumeIDs(of: selection.app).filter {
                app.isAnonymous($0) && $0.replica.map(selection.contains) == true
            }
            found.append((name, Set(own).sorted()))
        }
        let subjects: [String] = found.map { name, volumes in
            name + (volumes.isEmpty ? "" : " with \(volumes.map(\.description).joined(separator: ", "))")
        }
        guard !dry.dryRun else { return console.print("Would remove \(subjects.joined(separator: "; "))".singleLine) }
        try resolver.confirm("Remove", subjects, yes: yes)
        for (name, volumes) in found {
            try await follow(progress.progress) { try await client.delete(name, progress: $0) }
            try await delete(volumes.map(\.description), of: ApplicationName.app(of: name), with: client)
            report(name, "deleted")
            for volume in volumes { console.note(VolumesDelete.undoHint("\(volume)")) }
        }
    }

    func run(with client: ClusterClient) async throws {
        let resolver = try resolver(project)
        let targets = try await resolver.targets(names, for: .destroy)
        if volumes, targets.allSatisfy({ Selection($0)?.service != nil }) {
            return try await removeWithAnonymousVolumes(targets, with: client, resolver: resolver)
        }
        guard !volumes else { return try await removeWithData(targets, with: client, resolver: resolver) }
        if dry.dryRun {
            for name in targets { show(try await client.plan(deleting: name)) }
            return
        }
        // Ask even with -p, because Compose's rm leaves running containers alone.
        if !targets.allSatisfy(names.contains) { try resolver.confirm("Remove", targets, yes: yes) }
        var removals = Removals(by: self, showing: progress.progress)
        // An app that cannot be read must still be removable.
        for name in (try? await inStartOrder(targets).reversed()) ?? targets {
            try await removals.run { try await client.delete(name, progress: $0) }
            report(name, "deleted")
            guard !name.contains("."), let kept = try? await AppData(of: name, with: client).description.nonEmpty else {
                continue
            }
            console.note("Kept \(kept). To remove this data too: \(Remedy("rm", "--volumes", name))".singleLine)
        }
        try removals.finish()
    }
}
