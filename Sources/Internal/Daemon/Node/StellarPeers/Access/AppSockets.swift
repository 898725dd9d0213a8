import Glibc
import StellarCore
import StellarPlanning
package import StellarRPC
package import StellarState
import StellarSystem

/// Serves the API on this node's ``AppSocket``s for as long as their apps request API access.
package actor AppSockets {
    /// Returns a server that listens at a path.
    package typealias Listen = @Sendable (_ path: String) async throws -> RPCServer

    private let stateDirectory: String
    private let cache: LiveAppCache
    private var listen: Listen?
    private var servers: [AppSocket: RPCServer] = [:]
    private let turn = AsyncLock()

    package init(stateDirectory: String, cache: LiveAppCache) {
        (self.stateDirectory, self.cache) = (stateDirectory, cache)
    }

    /// Sets the server factory. This is not an initializer argument because the services are created after the
    /// reconciler, which depends on this actor.
    package func serve(with listen: @escaping Listen) { self.listen = listen }

    /// Opens a socket, and returns once it is listening.
    package func open(_ socket: AppSocket) async throws {
        try await turn.withLock { try await self.openInTurn(socket) }
    }

    private func openInTurn(_ socket: AppSocket) async throws {
        guard servers[socket] == nil, let listen else { return }
        let (folder, path) = (socket.folder(in: stateDirectory), socket.path(in: stateDirectory))
        // Every user in the container may connect. The parent directory keeps the host's users out.
        try Disk.makeDirectory(AppSocket.parent(in: stateDirectory), mode: 0o700)
        try Disk.makeDirectory(folder)
        unlink(path)
        servers[socket] = try await listen(path)
        guard chmod(folder, 0o755) == 0, chmod(path, 0o666) == 0 else { throw Disk.failure("share", path) }
    }

    /// Reopens the sockets of containers that an earlier daemon started. Closes the sockets that no app uses any more,
    /// and ends their calls.
    package func update() async throws {
        try await turn.withLock { try await self.updateInTurn() }
    }

    private func updateInTurn() async throws {
        let parent = AppSocket.parent(in: stateDirectory)
        for socket in try Disk.names(in: parent).compactMap({ AppSocket(path: "\(parent)/\($0)/socket") }) {
            let specs = cache.current.apps[socket.app]?.specs ?? []
            if specs.contains(where: { $0.services.contains { $0.api == socket.role } }) {
                try await openInTurn(socket)
                continue
            }
            await servers.removeValue(forKey: socket)?.shutdown(grace: .zero)
            // Keep the directory while the app exists: a container that survives a rollback still has it mounted.
            if specs.isEmpty, cache.store.hasSynced { try Disk.removeDirectory(socket.folder(in: stateDirectory)) }
        }
    }

    package func close() async {
        listen = nil
        for server in exchange(&servers, with: [:]).values { await server.shutdown(grace: .zero) }
    }
}
