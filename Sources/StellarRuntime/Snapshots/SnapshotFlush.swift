import CStellarLinux
import Glibc
import StellarCore
import StellarSystem
import SystemPackage

/// Writes a snapshot's files to disk.
///
/// containerd flushes its record of a snapshot, but not the files. After a power cut it would list a snapshot of empty files
/// as complete, and never unpack it again.
enum SnapshotFlush {
    /// - Parameter name: Names the snapshot in the error.
    /// - Throws: `StellarError` (dataLoss) if the disk reports a write error.
    static func flush(_ mounts: [ContainerdMount], name: String) async throws {
        let directory = LayeredRoot(mounts: mounts)?.layers.first
        let number = try await blocking { () -> Int32 in
            if let directory, access(directory, F_OK) == 0 { return -CStellar_flush(directory) }
            // The snapshot has no directory that this process can see (btrfs, devmapper), so flush all file systems.
            sync()
            return 0
        }
        guard number == 0 else {
            let reason = Errno(rawValue: number).description
            throw StellarError(
                .dataLoss,
                "cannot write \(name) to disk: \(reason); check the disk of containerd's root"
            )
        }
    }
}
