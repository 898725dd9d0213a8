import StellarCore
package import StellarSystem

extension VolumeFolders {
    private static let roomInterval = Duration.milliseconds(20)

    /// Measures the disk; nil if it does not report its size. Blocking.
    package var room: DiskRoom? {
        let parent = String(directory.dropLast(directory.pathParts.last?.count ?? 0))
        return DiskRoom(at: directory) ?? DiskRoom(at: parent)
    }

    /// Throws `resourceExhausted` unless the disk can take `bytes` more and keep its reserve.
    package func checkRoom(for bytes: UInt64, describedAs name: String) async throws {
        if let reason = try await blocking(evenIfCancelled: true, { room?.shortage(for: bytes) }) {
            throw await noRoom(for: name, because: reason)
        }
    }

    /// Checks for room and runs `body`, which writes to the staging area. Cancels `body` if the disk reaches its reserve.
    /// After an error, the caller must delete what was written.
    ///
    /// - Parameters:
    ///   - bytes: how much `body` will write; 0 if that is unknown.
    ///   - name: completes "not enough disk space for".
    package func withRoom<Result: Sendable>(
        for bytes: UInt64,
        describedAs name: String,
        _ body: @escaping @Sendable () async throws -> Result
    ) async throws -> Result {
        try await checkRoom(for: bytes, describedAs: name)
        let result: Result = try await race {
            do {
                return try await body()
            } catch let error as StellarError where error.errorNumber != nil && error.code == .resourceExhausted {
                throw await noRoom(for: name, because: error.description)
            } catch {
                // Programs such as tar and rsync report no error number, and may have deleted their partial file.
                let full = "no space left on device"
                if (error as? StellarError)?.errorNumber == nil, "\(error)".lowercased().contains(full) {
                    throw await noRoom(for: name, because: full)
                }
                try await checkRoom(for: 0, describedAs: name)
                throw error
            }
        } against: {
            while true {
                try await Task.sleep(for: Self.roomInterval)
                try await checkRoom(for: 0, describedAs: name)
            }
        }
        try await checkRoom(for: 0, describedAs: name)
        return result
    }

    private func noRoom(for name: String, because reason: String) async -> StellarError {
        let advice = try? await blocking(evenIfCancelled: true) { VolumeDisk(folders: self).trashAdvice }
        return StellarError(
            .resourceExhausted,
            "not enough disk space for \(name): \(reason). Free some space, or use another node\(advice ?? "")"
        )
    }
}
