import StellarCore
import StellarPlanning
import StellarState

/// Tells the user once that an app's volumes have no backups.
///
/// The client cannot know that, so the node adds this advice to the deploy's ``Provenance/advice``.
struct BackupReminder {
    private static let hash: String = String(fingerprint(of: "no backups").prefix(8))

    /// The request's provenance, which records the advice for as long as it applies.
    private(set) var provenance: Provenance?
    private var isDue: Bool = false

    init(for request: ChangeRequest, from previous: DesiredApp?, to desired: DesiredApp, in store: any StoreBackend) {
        provenance = request.provenance
        guard request.command.isDeploy, let count = provenance?.advice.count, count < Provenance.maximumCount,
            store.lacksBackups, desired.app.hasVolumesToBackUp
        else { return }
        provenance?.advice.append(Self.hash)
        let last: Revision? = previous.flatMap(AppHistory(of: desired.name, in: store).current)
        isDue = last?.provenance?.advice.contains(Self.hash) != true
    }

    func report(to progress: CommandProgressHandler) {
        if isDue { progress(.note(BackupStatus.absenceWarning)) }
    }
}
