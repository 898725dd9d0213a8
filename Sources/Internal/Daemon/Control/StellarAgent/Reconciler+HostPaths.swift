import Logging
import StellarCore
import StellarPlanning
import StellarState
import StellarSystem

/// Keeps containers from starting on an empty directory while the disk with their host path is not mounted.
extension Reconciler {
    /// One line for each replica that cannot start without a host path.
    package var hostPathProblems: [String] {
        hostPathErrors.filter { machines[$0.key]?.status.state == .failed }.map {
            "\($0.key) cannot start: \($0.value)"
        }.sorted()
    }

    /// Throws if one of the container's host paths has gone missing. Each resync then tries to start a replica again.
    func checkHostPaths(of slot: Slot) async throws {
        let paths = slot.service.hostDataPaths
        do {
            if !paths.isEmpty { try await runner.files.checkHostPaths(paths, for: user(slot.id.app)) }
            hostPathErrors[slot.id] = nil
        } catch {
            if !slot.id.isTemporary { hostPathErrors[slot.id] = StellarError(of: error).message }
            throw error
        }
    }

    /// Call this after the container has been created, and before its process starts.
    func recordHostPaths(of slot: Slot) async {
        let (paths, app) = (slot.service.hostDataPaths, slot.id.app)
        guard !paths.isEmpty else { return }
        do {
            try await runner.files.recordHostPaths(paths, for: user(app))
        } catch {
            logger.warning("cannot record the use of a host path", cause: error, metadata: ["app": "\(app)"])
        }
    }

    private func user(_ app: String) -> HostPathUser {
        HostPathUser(app: app, createdAt: cache.current.apps[app]?.createdAt)
    }
}
