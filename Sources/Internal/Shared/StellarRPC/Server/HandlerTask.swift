import NIOCore
import StellarLimits

/// Runs a handler and sends the outcome to its connection.
enum HandlerTask {
    /// Consults the authorizer of the service, checks the request, then runs the handler.
    ///
    /// - Parameters:
    ///   - request: The complete request, if the handler takes it as an argument.
    ///   - held: The counter that the request's memory is charged to until the handler finishes.
    /// - Returns: The handler's task, which the call's stream owns and cancels.
    static func start(
        _ call: RPCServerCall,
        _ method: MethodTable.Entry,
        _ request: ByteBuffer?,
        _ shared: ServerShared,
        _ mailbox: LoopMailbox<ServerCommand>,
        _ held: SharedCount
    ) -> Task<Void, Never> {
        Task {
            let start = ContinuousClock.now
            func log(_ error: RPCError?) {
                method.authorizer?.ended(call, after: .now - start, error)
            }
            do {
                let response = try await run(method, request, shared, call, mailbox, held)
                mailbox.send(.done(call.stream, response, nil, trailers: call.trailingMetadata))
                log(nil)
            } catch {
                var trailers = call.trailingMetadata
                let failure = status(of: error)
                trailers.add(contentsOf: failure.metadata)
                mailbox.send(.done(call.stream, nil, failure, trailers: trailers))
                log(failure)
            }
        }
    }

    private static func run(
        _ method: MethodTable.Entry,
        _ request: ByteBuffer?,
        _ shared: ServerShared,
        _ call: RPCServerCall,
        _ mailbox: LoopMailbox<ServerCommand>,
        _ held: SharedCount
    ) async throws -> ByteBuffer? {
        try await method.authorizer?.authorize(call.caller, calling: call.method)
        // Small requests, such as typical commands, are neither throttled nor counted against the memory limit.
        var cost = request.map { $0.readableBytes > 2 * RequestThrottle.small ? $0.readableBytes : 0 } ?? 0
        func count(_ more: Int) {
            held.add(more)
            if more > 0 { mailbox.send(.measure) }
        }
        count(cost)
        defer { held.add(-cost) }
        if let request, let check = shared.configuration.requestCheck {
            let fields = try await shared.pace(request.readableBytes, call.caller) {
                try check.check(request, of: method.method)
            }
            let decoded = fields * RequestThrottle.fieldBytes
            if decoded >= BufferBudget<Int>.step {
                cost += decoded
                count(decoded)
            }
        }
        let request = request ?? ByteBuffer()
        switch method.handler.body {
        case .unary(let body): return try await body(request, call)
        case .serverStreaming(let body): try await body(request, call)
        case .streaming(let body): try await body(call)
        }
        return nil
    }

    static func status(of error: any Error) -> RPCError {
        if let error = error as? RPCError { return error }
        return error is CancellationError
            ? RPCError(.cancelled, "the call was cancelled") : RPCError(.unknown, String(describing: error))
    }
}
