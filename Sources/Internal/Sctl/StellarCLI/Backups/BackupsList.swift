import ArgumentParser
import StellarAPI
import StellarClient
import StellarCore
import StellarPlatform
import SwiftProtobuf

struct BackupsList: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "list",
        abstract: "List the backups, with what they have and lack.",
        usage: "sctl [global options] backups list [<name>]",
        discussion: """
            APPS shows the apps that a backup has in full. The second table shows the latest backup of each volume, dump \
            and host path. SIZE is before compression and deduplication.

            EXAMPLES:
              sctl backups list
              sctl backups list shop.data  # Every backup of one volume
              sctl backups list k3vq7d2a   # What one backup has and lacks
            """
    )

    @Argument(help: "An app, a volume, a host path or a backup's ID. (default: this directory's project, or all)")
    var name: String?
    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var scope: ProjectScope

    func run() async throws {
        var response = BackupListResponse()
        var filter = self
        try await withOneConnection { client in
            try await list(name.map { [$0] } ?? [], in: scope, resolve: { try await $0.backupEntry($1, for: .app) }) {
                names in
                filter.name = names.count == 1 ? names[0] : nil
                response = try await withClient(limit: nil) { try await $0.backups.list() }
                response.backups = response.backups.compactMap { Self.selection(of: names, from: $0) }
                guard let name = filter.name, response.backups.isEmpty else { return }
                guard !name.contains(":") else {
                    throw Failure(
                        "no backup lists \(name.singleLine) (see: \(Remedy("backups", "list")))",
                        status: .notFound
                    )
                }
                // An app or a volume may exist without a backup.
                _ = try await client.listVolumes([name], VolumeListRequest())
            }
        }
        filter.show(response)
    }

    private func show(_ response: BackupListResponse) {
        let backups = response.backups
        console.note("Location: \(response.url)".singleLine)
        if name == nil { console.note(response.options.summary) }
        render(response) {
            guard !backups.isEmpty else {
                let subject: String = name.map { " of \($0.singleLine)" } ?? ""
                return "No backups\(subject) yet. Make one with: \(Remedy("backups", "run"))\n"
            }
            return [overview(of: backups), contents(of: backups), gaps(in: backups)].filter { !$0.isEmpty }.joined(
                separator: "\n"
            )
        }
        for warning in response.warnings { console.warn(warning) }
    }

    /// The entries of a backup that concern these names; nil if there are none.
    static func selection(of names: [String], from backup: BackupInfo) -> BackupInfo? {
        guard !names.isEmpty, !names.contains(backup.id) else { return backup }
        // A note also has ordinary words and file names, which may equal an app's name.
        func mentions(_ note: String) -> Bool {
            ["volume", "dump", "host path", "app", "image", "of", "and"].contains { label in
                names.contains { name in
                    [" ", "."].contains { (end: String) in " \(note) ".contains(" \(label) \(name)\(end)") }
                }
            }
        }
        var selected = backup
        selected.apps = backup.apps.filter { app in names.contains { app == $0.prefix { $0 != "." } } }
        selected.parts = backup.parts.filter { part in
            names.contains { part.name == $0 || part.name.hasPrefix("\($0).") }
        }
        selected.missing = backup.missing.filter(mentions)
        selected.omitted = backup.omitted.filter(mentions)
        let isEmpty = selected.parts.isEmpty && selected.missing.isEmpty && selected.omitted.isEmpty
        return isEmpty && !backup.apps.contains(where: names.contains) ? nil : selected
    }

    private func overview(of backups: [BackupInfo]) -> String {
        var table = Table(["ID", "TIME", "AGE", "STATUS", "SIZE", "APPS"], minimumWidth: 0)
        for backup in backups {
            table.add(
                backup.id,
                backup.time.text,
                backup.time.age(now: Int64(time(nil))),
                backup.status,
                HumanSize.format(backup.size),
                backup.apps.joined(separator: ", ")
            )
        }
        return table.text
    }

    private func contents(of backups: [BackupInfo]) -> String {
        let rows = backups.filter { name != nil || !$0.abandoned && $0.beforeRestore.isEmpty }.flatMap { backup in
            backup.parts.map { (part: $0, backup: backup) }
        }
        var table = Table(["NAME", "KIND", "SIZE", name == nil ? "LATEST" : "BACKUP", "AGE"], minimumWidth: 0)
        for (_, history) in Dictionary(grouping: rows, by: \.part.name).sorted(by: { $0.key < $1.key }) {
            for (part, backup) in history.suffix(name == nil ? 1 : history.count) {
                table.add(
                    part.name,
                    part.kind.replacing("_", with: " "),
                    HumanSize.format(part.size),
                    backup.id,
                    backup.time.age(now: Int64(time(nil)))
                )
            }
        }
        return rows.isEmpty ? "" : table.text
    }

    /// Without a name, the warnings already say what backups leave out on purpose.
    private func gaps(in backups: [BackupInfo]) -> String {
        var lines: [String] = []
        for backup in backups {
            if !backup.missing.isEmpty {
                lines.append("Backup \(backup.id) lacks \(backup.missing.joined(separator: ", ")).")
            }
            if name != nil { lines += backup.omitted.map { "Backup \(backup.id) leaves out \($0)." } }
        }
        return lines.map { $0.singleLine + "\n" }.joined()
    }
}
