package import StellarAPI
package import StellarAgent
package import StellarCore
package import StellarPeers
import StellarPlanning
package import StellarRPC
package import StellarRPCProtobuf
package import StellarRuntime
package import StellarState
import SwiftProtobuf

/// Implements `sctl exec`. The contacted node relays the call to the replica's node.
package struct ReplicaCommands: Sendable {
    package typealias Requests = RPCRequests<ReplicaExecRequest>
    package typealias Responses = RPCResponseWriter<ReplicaExecResponse>

    private enum Event: Sendable {
        case inputEnded, outputEnded
        case ended(UInt32)
    }

    package var cluster: ClusterOperations
    package var search: ReplicaSearch
    package var runtime: ContainerRuntime
    var temporary: TemporaryContainers
    package var volumes: VolumeKeeper
    package var reservations: DataReservations
    var images: ImageExchange
    var sessions: SessionLog

    package init(
        cluster: ClusterOperations,
        search: ReplicaSearch,
        runtime: ContainerRuntime,
        temporary: TemporaryContainers,
        volumes: VolumeKeeper,
        reservations: DataReservations,
        images: ImageExchange,
        sessions: SessionLog
    ) {
        self.cluster = cluster
        self.search = search
        self.runtime = runtime
        self.temporary = temporary
        self.volumes = volumes
        self.reservations = reservations
        self.images = images
        self.sessions = sessions
    }

    /// Runs a command until it exits. Cancelling the call terminates the command.
    package func run(
        _ requests: Requests,
        _ responses: Responses,
        _ call: RPCServerCall,
        by requester: Requester
    ) async throws {
        guard case .start(var start)? = try await requests.next()?.content else {
            throw StellarError(.invalidArgument, "the first request must be the start of a command")
        }
        try call.accept(start)
        guard !start.separate, start.image.isEmpty, !start.hasUndeployed else {
            return try await runSeparately(start, requests, responses, by: requester)
        }
        guard !start.command.isEmpty || start.hasCopy else {
            throw StellarError(
                .invalidArgument,
                "no command specified; to open a shell: \(Remedy("exec", start.name, "sh"))"
            )
        }
        let replica = try await search.find(start.name, on: start.node, includesIdle: start.hasCopy)
        // A shell in a container has all of the app's privileges.
        try requester.checkAccess(toExisting: search.cache.current.apps[replica.id.app])
        if replica.node == cluster.own.id {
            if start.hasCopy { return try await copy(start, replica.id, requests, responses, by: requester) }
            return try await run(start, replica.id, requests, responses, by: requester)
        }
        (start.name, start.node) = (replica.id.description, replica.node)
        try await cluster.relay(
            StellarMethods.Replicas.exec,
            to: replica.node,
            for: requester,
            ReplicaExecRequest.with { $0.start = start },
            requests,
            responses
        )
    }

    package func run(
        _ start: ReplicaExecStart,
        _ id: ContainerID,
        _ requests: Requests,
        _ responses: Responses,
        by requester: Requester
    ) async throws {
        let authorize = { try await runtime.checkAccess(to: id, by: requester) }
        let (requested, name) = (ContainerCommand(start), CommandName.next())
        try await runtime.withCommand(requested, in: id.description, as: name, authorize: authorize) { command in
            // Arguments can be secret, and every role reads events.
            let program = start.command.first?.split(whereSeparator: \.isWhitespace).first?.prefix(60) ?? "its command"
            sessions.add("ran \(program) in", "\(id)", method: "Replicas/Exec", by: requester)
            try await responses.send(.with { ($0.replica, $0.node) = ("\(id)", cluster.own.id) })
            let watch = OutputWatch()
            let status = try await withThrowingTaskGroup(of: Event.self) { group in
                group.addTask {
                    try await Self.pass(requests, to: command)
                    return .inputEnded
                }
                group.addTask {
                    try await Self.pass(command, to: responses, watch)
                    return .outputEnded
                }
                group.addTask { .ended(try await command.status()) }
                defer { group.cancelAll() }
                var (status, isPrinted) = (UInt32?.none, false)
                while let event = try await group.next() {
                    switch event {
                    case .inputEnded: break
                    case .outputEnded: isPrinted = true
                    case .ended(let number):
                        status = number
                        group.addTask {
                            try await watch.waitForRest(clock: cluster.clock)
                            return .outputEnded
                        }
                    }
                    if let status, isPrinted { return status }
                }
                return status ?? 0
            }
            try await responses.send(.with { $0.status = status })
        }
    }

    private static func pass(_ requests: Requests, to command: RunningCommand) async throws {
        while let request = try await requests.next() {
            switch request.content {
            case .input(let bytes): try await command.write(Array(bytes))
            case .end: try await command.endInput()
            case .size(let size): try await command.resize(.init(columns: size.columns, rows: size.rows))
            case .signal(let number): try await command.signal(Int32(clamping: number))
            case .start, nil: throw StellarError(.invalidArgument, "the command has already started")
            }
        }
        try await command.endInput()
    }

    private static func pass(_ command: RunningCommand, to responses: Responses, _ watch: OutputWatch) async throws {
        async let errors: Void = {
            while let bytes = try await command.nextError() {
                try await watch.sending(bytes.count) {
                    try await responses.send(.with { $0.error = .init(bytes) })
                }
            }
        }()
        while let bytes = try await command.nextOutput() {
            try await watch.sending(bytes.count) {
                try await responses.send(.with { $0.output = .init(bytes) })
            }
        }
        try await errors
    }
}

extension ContainerCommand {
    fileprivate init(_ start: ReplicaExecStart) {
        self.init(start.command)
        user = start.user.isEmpty ? nil : start.user
        workdir = start.workdir.isEmpty ? nil : start.workdir
        (environment, hasInput) = (start.env, start.input)
        if start.hasTerminal { terminal = .init(columns: start.terminal.columns, rows: start.terminal.rows) }
    }
}
