import StellarCore
import StellarRPC
import SwiftProtobuf

private typealias Backups = StellarMethods.Backups
private typealias Images = StellarMethods.Images
private typealias Volumes = StellarMethods.Volumes

extension MethodRule {
    /// Images, volumes and backups.
    static let dataRules: [MethodRule] = images + volumes + backups

    private static let images: [MethodRule] = [
        MethodRule(Images.list, .role(.view), .reads, scope: .open, filter: .images),
        MethodRule(Images.platforms, .role(.view), .reads, scope: .open),
        MethodRule(Images.logins, .role(.view), .reads),
        MethodRule(
            Images.versions,
            .role(.deploy),
            .reads,
            scope: .apps(\ImagesPushStart.owners),
            flags: [.preparesChange]
        ),
        MethodRule(
            Images.lookUp,
            .role(.deploy),
            .reads,
            scope: .apps(\ImagesPushStart.owners),
            flags: [.preparesChange]
        ),
        // Its handler checks who may use the tag.
        MethodRule(
            Images.push,
            .role(.deploy),
            .changes("pushed image"),
            subject: .of(\ImagesPushStart.name),
            scope: .open,
            flags: [.bulk]
        ),
        MethodRule(Images.pull, .role(.deploy), .changes("pulled image"), subject: .of(\ImagesPullRequest.image)),
        MethodRule(
            Images.delete,
            .role(.admin),
            .changes("removed image"),
            subject: .of(\ImagesDeleteRequest.name),
            flags: [.freesSpace]
        ),
        MethodRule(
            Images.prune,
            .role(.admin),
            .changes("pruned images"),
            subject: .of { (request: ImagesPruneRequest) in request.dryRun ? "in a dry run" : "" },
            flags: [.freesSpace]
        ),
        MethodRule(
            Images.login,
            .role(.admin),
            .changes("logged in to registry"),
            subject: .of(\ImagesLoginRequest.registry)
        ),
        MethodRule(
            Images.logout,
            .role(.admin),
            .changes("logged out of registry"),
            subject: .of(\ImagesLogoutRequest.registry)
        ),
    ]

    private static let volumes: [MethodRule] = [
        MethodRule(Volumes.list, .role(.view), .reads, scope: .open, filter: .volumes, flags: [.readsAppState]),
        MethodRule(
            Volumes.create,
            .role(.deploy),
            .changes("created volume"),
            subject: .of(\VolumeCreateRequest.name),
            scope: .subject,
            flags: [.warnsInMinority]
        ),
        MethodRule(
            Volumes.delete,
            .role(.deploy),
            .changes("deleted volume"),
            subject: .of { (request: VolumeDeleteRequest) in ([request.name] + request.others).joined(separator: ", ")
            },
            scope: .apps { (request: VolumeDeleteRequest) in [request.name] + request.others },
            flags: [.freesSpace, .warnsInMinority]
        ),
        // Only for admins, because the trash protects against the mistakes of deployers.
        MethodRule(
            Volumes.purge,
            .role(.admin),
            .changes("purged data of volume"),
            subject: .of(\VolumePurgeRequest.name),
            scope: .subject,
            flags: [.freesSpace, .warnsInMinority]
        ),
        MethodRule(
            Volumes.undelete,
            .role(.deploy),
            .changes("undeleted volume"),
            subject: .of(\VolumeUndeleteRequest.name),
            scope: .subject,
            flags: [.warnsInMinority]
        ),
        MethodRule(
            Volumes.rename,
            .role(.deploy),
            .changes("renamed volume"),
            subject: .of(\VolumeRenameRequest.name),
            scope: .subject,
            flags: [.warnsInMinority]
        ),
        MethodRule(
            Volumes.copy,
            .role(.deploy),
            .changes("copied the data of"),
            subject: .of(\VolumeCopyRequest.name),
            scope: .subject,
            flags: [.warnsInMinority]
        ),
        MethodRule(
            Volumes.move,
            .role(.deploy),
            .changes("moved the data of"),
            subject: .of(\VolumeCopyRequest.name),
            scope: .subject,
            flags: [.warnsInMinority]
        ),
        MethodRule(
            Volumes.promote,
            .role(.deploy),
            .changes("promoted a copy of"),
            subject: .of(\VolumeReplaceRequest.name),
            scope: .subject,
            flags: [.warnsInMinority]
        ),
        MethodRule(
            Volumes.reset,
            .role(.deploy),
            .changes("reset the data of"),
            subject: .of(\VolumeReplaceRequest.name),
            scope: .subject,
            flags: [.warnsInMinority]
        ),
        MethodRule(
            Volumes.backup,
            .role(.deploy),
            .downloads("downloaded the data of"),
            subject: .of(\VolumeBackupRequest.name),
            scope: .subject,
            flags: [.bulk]
        ),
        // A step of a deploy, whose result has the warning about a minority.
        MethodRule(
            Volumes.seed,
            .role(.deploy),
            .changes("called Volumes/Seed"),
            subject: .of(\VolumeSeedStart.name),
            scope: .subject,
            flags: [.bulk]
        ),
        // These two are only for admins, because the data is unpacked as root on the host.
        MethodRule(
            Volumes.restore,
            .role(.admin),
            .changes("restored the data of"),
            subject: .of(\VolumeRestoreStart.name),
            scope: .subject,
            flags: [.bulk, .warnsInMinority]
        ),
        MethodRule(
            Volumes.ingest,
            .role(.admin),
            .changes("called Volumes/Ingest"),
            subject: .of(\VolumeIngestStart.name),
            scope: .subject,
            flags: [.bulk, .warnsInMinority]
        ),
    ]

    private static let backups: [MethodRule] = [
        MethodRule(Backups.list, .role(.admin), .reads),
        MethodRule(Backups.setup, .role(.admin), .changes("changed the backup settings")),
        // These two rescue the data that a replaced node has taken since.
        MethodRule(Backups.run, .role(.admin), .changes("made a backup"), flags: [.servedWhenRetired]),
        MethodRule(Backups.verify, .role(.admin), .changes("verified the backups"), flags: [.servedWhenRetired]),
        MethodRule(
            Backups.planRestore,
            .role(.admin),
            .reads,
            subject: .of(\BackupRestoreRequest.name),
            flags: [.readsAppState]
        ),
        MethodRule(
            Backups.restore,
            .role(.admin),
            .changes("restored a backup of"),
            subject: .of(\BackupRestoreRequest.name)
        ),
        MethodRule(Backups.restoreCluster, .role(.admin), .changes("ran a restore of the cluster")),
        MethodRule(
            Backups.reinstate,
            .role(.admin),
            .changes("reinstated a replaced or removed node"),
            flags: [.servedWhenRetired]
        ),
    ]
}

extension ImagesPushStart {
    fileprivate var owners: [String] { [owner].compactMap(\.self) }
}

extension ResponseFilter {
    fileprivate static let images: ResponseFilter = .init { (list: inout ImagesListResponse, login) in
        for index in list.images.indices { list.images[index].apps.removeAll { !login.covers(name: $0) } }
        list.images.removeAll { $0.apps.isEmpty && !login.covers(name: ImageReference($0.name)?.owner ?? "") }
    }

    fileprivate static let volumes: ResponseFilter = .init { (list: inout VolumeListResponse, login) in
        let count: Int = list.volumes.count + list.trash.count
        list.volumes.removeAll { !login.covers(name: $0.id) }
        list.trash.removeAll { !login.covers(name: $0.volume) }
        // Problems and warnings are text about the volumes that the request has selected.
        guard list.volumes.count + list.trash.count < count else { return }
        if list.volumes.isEmpty { (list.problems, list.warnings) = ([], []) }
        list.problems.hideDetails()
        list.warnings.hideDetails()
    }
}
