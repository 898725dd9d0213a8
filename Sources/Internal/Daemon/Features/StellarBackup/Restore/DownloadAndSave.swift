import StellarAPI
import StellarCore
import Synchronization

/// Downloads a node's part of a restore, and meanwhile backs up the volumes that it replaces.
///
/// Only the backup's first pass runs during the download. It neither freezes a service nor copies files to the disk.
struct DownloadAndSave: BackupTask {
    static let kind: String = "DownloadAndSave"
    /// The nodes below this feature level lack this task.
    static let featureLevel: UInt32 = 2

    /// The result of the backup. The download has succeeded in each case.
    enum Output: Sendable, Codable {
        case saved([SavedVolume])
        /// The volumes were uploaded, but they change too fast to be captured.
        case tooBusy
        case notSaved
    }

    var download: RestoreData
    var save: SaveVolumes

    func run(in session: BackupSession) async throws -> Output {
        guard case .download = download.action else { throw StellarError(.invalidArgument, "invalid restore request") }
        guard try await download.hasRoomToSpare(session.context) else {
            _ = try await download.run(in: session)
            return .notSaved
        }
        do {
            return try await runBoth(in: session)
        } catch  where !StellarError(of: error).isOutage {
            // The backup's restic may have been killed while it had a lock.
            try? await session.repository.removeStaleLocks()
            throw error
        }
    }

    private func runBoth(in session: BackupSession) async throws -> Output {
        let gate: CaptureGate = CaptureGate()
        async let output: Output = saveVolumes(after: gate, in: session)
        _ = try await download.run(in: session)
        session.step("Backing up volume \(save.volumes.names)")
        gate.open()
        return try await output
    }

    private func saveVolumes(after gate: CaptureGate, in session: BackupSession) async throws -> Output {
        var quiet: BackupSession = session
        // A client shows one step at a time.
        quiet.report = { event in if gate.isOpen { session.report(event) } }
        do {
            return .saved(try await save.run(after: gate, in: quiet))
        } catch  where !Task.isCancelled {
            let cause: StellarError = StellarError(of: error)
            // A disk's error may be the only report of a failed write of the download.
            guard cause.errorNumber == nil else { throw error }
            return gate.isOpen && cause.code == .resourceExhausted ? .tooBusy : .notSaved
        }
    }
}

/// Holds one backup of volumes between its first pass and the instant that it captures.
package final class CaptureGate: Sendable {
    private let opening: (stream: AsyncStream<Void>, continuation: AsyncStream<Void>.Continuation) =
        AsyncStream<Void>.makeStream()
    private let hasOpened: Atomic<Bool> = Atomic(false)

    fileprivate var isOpen: Bool { hasOpened.load(ordering: .relaxed) }

    fileprivate func open() {
        hasOpened.store(true, ordering: .relaxed)
        opening.continuation.finish()
    }

    /// Returns once the gate is open. Throws if the task is cancelled.
    package func wait() async throws {
        for await _ in opening.stream {}
        try Task.checkCancellation()
    }
}
