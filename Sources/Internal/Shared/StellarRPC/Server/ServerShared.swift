import Logging
import StellarLimits
import Synchronization

/// A server's connection list and the state that its connections share.
final class ServerShared: Sendable {
    private struct State {
        var connections: [ObjectIdentifier: LoopMailbox<ServerCommand>] = [:]
        var table: ConnectionTable<ObjectIdentifier>
        var budget: BufferBudget<ObjectIdentifier>
        var pace = RequestThrottle()
        var isDraining = false
        var emptied: [Eventually<Void>] = []
    }

    let methods: MethodTable
    let configuration: RPCServerConfiguration
    let logger: Logger
    private let turns = PerHostSerializer()
    private let state: Mutex<State>

    init(methods: MethodTable, configuration: RPCServerConfiguration, logger: Logger) {
        self.methods = methods
        self.configuration = configuration
        self.logger = logger
        state = Mutex(
            State(
                table: ConnectionTable(limit: configuration.limits.maxConnections),
                budget: BufferBudget(limit: configuration.limits.maxTotalBufferedBytes)
            )
        )
    }

    /// Adds a connection; at the limit another one is closed for it (``ConnectionTable``).
    ///
    /// - Parameter calls: The connection's count of open calls.
    /// - Returns: false if the limit is reached or the server is shutting down.
    func add(_ connection: LoopMailbox<ServerCommand>, from host: String, calls: SharedCount) -> Bool {
        let id = ObjectIdentifier(connection)
        let (isAdded, other) = state.withLock { state -> (Bool, LoopMailbox<ServerCommand>?) in
            guard !state.isDraining else { return (false, nil) }
            switch state.table.add(id, from: host, isBusy: { calls.value > 0 }) {
            case .refused: return (false, nil)
            case .free:
                state.connections[id] = connection
                return (true, nil)
            case .inPlace(let other):
                state.connections[id] = connection
                state.budget.remove(other)
                return (true, state.connections.removeValue(forKey: other))
            }
        }
        other?.send(.close)
        return isAdded
    }

    func markMember(_ connection: LoopMailbox<ServerCommand>) {
        state.withLock { $0.table.markMember(ObjectIdentifier(connection)) }
    }

    func remove(_ connection: LoopMailbox<ServerCommand>) {
        let emptied = state.withLock { state -> [Eventually<Void>] in
            state.budget.remove(ObjectIdentifier(connection))
            state.table.remove(ObjectIdentifier(connection))
            state.connections[ObjectIdentifier(connection)] = nil
            guard state.connections.isEmpty else { return [] }
            defer { state.emptied = [] }
            return state.emptied
        }
        for waiter in emptied { waiter.set(.success(())) }
    }

    /// Records the buffered bytes of a connection, and sheds the largest one when the total is over the limit.
    func report(_ connection: LoopMailbox<ServerCommand>, holds count: Int) {
        let excessive = state.withLock { state -> LoopMailbox<ServerCommand>? in
            let id = ObjectIdentifier(connection)
            guard state.connections[id] != nil else { return nil }
            return state.budget.report(id, count).flatMap { state.connections[$0] }
        }
        excessive?.send(.shed)
    }

    /// Checks a request, then waits until ``RequestThrottle`` allows it to be decoded.
    ///
    /// Large requests from one host are checked serially. Callers on a Unix socket are never delayed.
    ///
    /// - Parameter check: Validates the request and returns its number of fields.
    /// - Returns: The result of `check`.
    func pace(_ bytes: Int, _ caller: Caller, check: () throws -> Int) async throws -> Int {
        // A field has at least two bytes.
        guard bytes > 2 * RequestThrottle.small, caller.transport == .tcp else { return try check() }
        let host = caller.address.lastIndex(of: ":").map { String(caller.address[..<$0]) } ?? caller.address
        let fields = try await turns.take(host, check)
        let delay = state.withLock { $0.pace.delay(of: fields, from: host, now: .now) }
        if delay > .zero { try await Task.sleep(for: delay) }
        return fields
    }

    /// Drains all connections, and refuses new ones.
    ///
    /// - Returns: A value that is set once the last connection has closed.
    func drain() -> Eventually<Void> {
        let emptied = Eventually<Void>()
        let connections = state.withLock { state in
            state.isDraining = true
            if !state.connections.isEmpty { state.emptied.append(emptied) }
            return Array(state.connections.values)
        }
        if connections.isEmpty { emptied.set(.success(())) }
        for connection in connections { connection.send(.drain) }
        return emptied
    }

    var connections: [LoopMailbox<ServerCommand>] { state.withLock { Array($0.connections.values) } }

    /// Aborts all connections.
    func abort() {
        for connection in connections { connection.send(.abort) }
    }
}
