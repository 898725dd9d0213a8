package import NIOCore
package import StellarCore
package import StellarPlanning
package import StellarState

/// This node's programs, disk and containers, as backups and restores use them.
package protocol BackupHost: Sendable {
    var disk: any BackupDisk { get }
    var images: any BackupImages { get }

    /// Throws if the location is invalid. It does not connect yet.
    func repository(at location: BackupLocation) throws -> any BackupRepository
    /// Throws unless `path` is a directory of the host that can be backed up.
    func checkDirectory(_ path: String, savedTo location: BackupLocation) async throws
    func container(of replica: ContainerID) -> any DumpTarget
}

/// Copies data between this node's volumes directory and a repository. A token names a staging area.
package protocol BackupDisk: Sendable {
    /// Saves the task's volumes as they were at one instant. With a gate, that instant is after the gate has opened.
    func save(
        _ statuses: [VolumeStatus],
        for task: SaveVolumes,
        after gate: CaptureGate?,
        in session: BackupSession
    ) async throws -> [SavedVolume]

    /// Explains why `bytes` would not fit after deleting the data and trash of `volumes`, and these staging areas; nil if they would.
    func shortage(for bytes: UInt64, without volumes: [VolumeID], staged tokens: [String]) async throws -> String?
    /// Runs `body` if `bytes` fit on the disk, and cancels it if the disk fills up.
    func withRoom(
        for bytes: UInt64,
        describedAs name: String,
        _ body: @escaping @Sendable () async throws -> Void
    ) async throws
    /// The tokens of all staging areas.
    func stagingTokens() async throws -> [String]
    /// Downloads volumes and dumps into a new staging area. Each volume is staged under its key.
    func stage(
        _ volumes: [VolumeID: SavedVolume],
        dumps: [SavedDump],
        token: String,
        in session: BackupSession
    ) async throws
    /// Passes a staged dump to its restore command.
    func load(
        _ dump: SavedDump,
        token: String,
        into container: any DumpTarget,
        progress: @escaping BackupRepository.Progress
    ) async throws
}

/// A replica on this node that runs dump and restore commands.
package protocol DumpTarget: Sendable {
    var replica: ContainerID { get }
    var isRunning: Bool { get }

    /// The fixed TCP ports that other hosts can connect to.
    func openPorts() async throws -> Set<UInt16>
    /// Passes a command's output to `sink`. Throws unless the command prints something and exits with status 0.
    func dump(_ arguments: [String], stallLimit: Duration, to sink: @escaping BackupRepository.Sink) async throws
    /// Passes the buffers from `next` to a command. Throws unless the command takes them and exits with status 0.
    func load(_ arguments: [String], from next: @escaping @Sendable () async throws -> ByteBuffer?) async throws
}

/// The pushed images on this node.
package protocol BackupImages: Sendable {
    /// Keeps the cleanup from deleting these images while `body` runs.
    func protecting<Result>(_ images: [ImageReference], _ body: () async throws -> Result) async throws -> Result
    /// Gets an image from another node, unless this one has it. Throws if no node has it.
    func keep(_ image: ImageReference) async throws
    /// Backs up those of the images that this node has. The result is empty if it has none.
    func save(_ images: [ImageReference], backup: String, in session: BackupSession) async throws -> [SavedImages]
    func load(_ images: [ImageReference], from saved: SavedImages, in session: BackupSession) async throws
}
