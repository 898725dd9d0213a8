import ArgumentParser
import StellarAPI
import StellarClient
import StellarCore
import StellarPlatform
import SwiftProtobuf

struct VolumesList: AppVerb {
    static let configuration = CommandConfiguration.verb(
        commandName: "list",
        abstract: "List volumes and their copies.",
        usage: "sctl [global options] volumes list [--size] [--trash] [<name> ...]",
        discussion: """
            ROLE describes the data on each node:

              primary       The data that replicas use
              copy          A standby copy of the primary; DATA AGE shows how old it is
              diverged      Data that may contain writes that the primary does not have
              missing       The primary is not on its node's disk
              unreachable   The primary's node is unreachable, down or forgotten
              conflict      One of several primaries after a network partition
              new           Will be created when its first replica starts

            USE is 'used' if a replica mounts the volume, 'stopped' if its service is stopped or scaled down, and \
            'unused' if no service refers to it. It is 'unknown' if the contacted node cannot tell yet.

            SIZE is the disk space in use. A volume that takes more than a second to measure shows '-' at first, and \
            then a size from the last hour.

            LAST FREEZE is how long the replicas were last paused for a standby copy or a backup.

            With --trash, PRIMARY shows whether the data was the primary when it was deleted, replaced or moved.

            EXAMPLES:
              sctl volumes list --size shop
              sctl volumes list --trash
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var scope: ProjectScope

    @Flag(help: "Wait for the current size of each volume, which can take minutes.")
    var size = false

    @Flag(help: "List the trash instead. 'sctl volumes undelete' can restore this data.")
    var trash = false

    @Argument(
        help: ArgumentHelp(
            "List only this volume, or the volumes of this app, service or replica. (default: this directory's project, or all)",
            valueName: "name"
        ),
        completion: NameCompletion.volumes
    )
    var names: [String] = []

    func run(with client: ClusterClient) async throws {
        let options = VolumeListRequest.with {
            $0.measure = size
            $0.estimate = !size
            $0.trash = trash
        }
        let listing = try await list(names, in: scope, resolve: { try await $0.volume($1, for: .read) }) {
            try await client.listVolumes($0, options)
        }
        let response = listing ?? VolumeListResponse()
        defer { for note in response.problems + response.warnings { console.note(note.singleLine) } }
        let now = Int64(time(nil))
        if trash {
            try render(gathered: response.gatheredTrash) {
                Self.table(response.trash, now: now)
            }
        } else {
            try render(gathered: response.gathered) {
                Self.table(response.volumes, now: now)
            }
        }
    }

    /// - Parameter now: seconds since 1970.
    static func table(_ volumes: [VolumeVolume], now: Int64) -> String {
        var table = Table(
            ["VOLUME", "NODE", "ROLE", "USE", "DATA AGE", "SIZE", "LAST FREEZE", "LAST BACKUP"],
            minimumWidth: 8
        )
        for volume in volumes {
            let age = volume.hasUpdatedAt ? volume.updatedAt.age(now: now) : "-"
            let size = volume.hasSize ? HumanSize.format(volume.size) : "-"
            let freeze = volume.hasLastFreezeMs ? GoDuration.format(.milliseconds(volume.lastFreezeMs)) : "-"
            let backup = volume.hasLastBackup ? volume.lastBackup.time.ago(now: now) : "-"
            table.add([volume.id, volume.node, volume.role.word, volume.use.word, age, size, freeze, backup])
        }
        return table.text
    }

    /// - Parameter now: seconds since 1970.
    static func table(_ trash: [VolumeTrashItem], now: Int64) -> String {
        var table = Table(
            ["VOLUME", "NODE", "ITEM", "WAS PRIMARY", "REASON", "TRASHED", "DATA AGE", "SIZE"],
            minimumWidth: 8
        )
        for item in trash {
            table.add([
                item.volume, item.node, item.id, item.wasPrimary ? "yes" : "no", item.reason,
                item.trashedAt.ago(now: now),
                item.updatedAt.age(now: now), item.hasSize ? HumanSize.format(item.size) : "-",
            ])
        }
        return table.text
    }
}
