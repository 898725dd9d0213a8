import Glibc
import StellarCore
import StellarRPC
import StellarState
import StellarSystem

/// Serves the API on each ``AppSocket`` of this node, for as long as its app asks for it.
actor AppSockets {
    /// Returns a server that listens at a path.
    typealias Listen = @Sendable (_ path: String) async throws -> RPCServer

    private let stateDirectory: String
    private let cache: LiveAppCache
    private var listen: Listen?
    private var servers: [AppSocket: RPCServer] = [:]
    private let turn = KeyedLock<Int>()

    init(stateDirectory: String, cache: LiveAppCache) {
        (self.stateDirectory, self.cache) = (stateDirectory, cache)
    }

    /// The services exist later than the reconciler, which needs this.
    func serve(with listen: @escaping Listen) { self.listen = listen }

    /// Returns when the socket listens.
    func open(_ socket: AppSocket) async throws {
        try await turn.withUncancelledLock(0) { try await self.openInTurn(socket) }
    }

    private func openInTurn(_ socket: AppSocket) async throws {
        guard servers[socket] == nil, let listen else { return }
        let (folder, path) = (socket.folder(in: stateDirectory), socket.path(in: stateDirectory))
        // For all users of the container, and no user of the host.
        try Disk.makeDirectory(AppSocket.parent(in: stateDirectory), mode: 0o700)
        try Disk.makeDirectory(folder)
        unlink(path)
        servers[socket] = try await listen(path)
        guard chmod(folder, 0o755) == 0, chmod(path, 0o666) == 0 else { throw Disk.failure("share", path) }
    }

    /// Opens the sockets of containers that an earlier daemon started, and ends those that no app has any more, with their calls.
    func update() async throws {
        try await turn.withUncancelledLock(0) { try await self.updateInTurn() }
    }

    private func updateInTurn() async throws {
        let parent = AppSocket.parent(in: stateDirectory)
        for socket in try Disk.names(in: parent).compactMap({ AppSocket(path: "\(parent)/\($0)/socket") }) {
            let forms = cache.current.apps[socket.app]?.specs ?? []
            if forms.contains(where: { $0.services.contains { $0.api == socket.role } }) {
                try await openInTurn(socket)
                continue
            }
            await servers.removeValue(forKey: socket)?.shutdown(grace: .zero)
            // A container that a rollback keeps needs the folder that it has.
            if forms.isEmpty, cache.store.hasSynced { try Disk.removeDirectory(socket.folder(in: stateDirectory)) }
        }
    }

    func close() async {
        listen = nil
        for server in exchange(&servers, with: [:]).values { await server.shutdown(grace: .zero) }
    }
}
