package import StellarCore
package import StellarPlanning
package import StellarState

/// A command, with its options.
package struct ChangeRequest: Sendable {
    package var command: AppCommand
    package let requester: Requester
    /// The content of the spec's files, by digest. Content that the app already has may be left out.
    package var files: [String: [UInt8]] = [:]
    /// The values of secrets that a deploy uploads. A dry run may have only their names.
    package var secrets = SecretInput()
    /// The project's files for volumes whose nodes the client could not reach.
    package var seeds: [StoredSeed] = []
    /// Which image tags a deploy looks up again.
    package var pulls = ImagePulls()
    /// Lets a replica start on a new volume although an existing one is no longer used.
    package var allowsEmptyVolumes = false
    /// Lets the replicas of a service get separate copies of its data; see ``DataSplit``.
    package var allowsSplitData: Bool = false
    /// Lets a rollback or deploy start earlier code on data that may have been migrated.
    package var allowsMigratedData = false
    /// Refuses the command unless the app is at this version; 0 if it must not exist.
    package var expectedVersion: Int?
    /// Whether a deploy backs up the app first; nil does so if a new image may migrate its data.
    package var backsUp: Bool?
    /// The source of a deploy, for the history.
    package var provenance: Provenance?
    /// Whether new replicas must keep running for a while even without a rollout.
    package var watchesStartup = false

    package init(_ command: AppCommand, by requester: Requester) {
        self.command = command
        self.requester = requester
    }
}
