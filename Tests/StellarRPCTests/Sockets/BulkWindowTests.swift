import NIOCore
import StellarRPC
import StellarTestKit
import Testing

/// Bulk calls between a real client and server. A sender that is short of window waits until its call's deadline.
@Suite(.timeLimit(.minutes(5))) struct BulkWindowTests {
    private static let chunk = ByteBuffer(repeating: 1, count: 128 << 10)
    private static let options = RPCCallOptions(timeout: .seconds(120))
    /// Up to half of a window may be credit that is not returned yet.
    private static let promised = BulkWindow.maximumSize / 2

    /// Acknowledges each message, and stops reading after an empty one.
    private static func acknowledge(_ call: RPCServerCall) async throws {
        for try await message in call.requests {
            try await call.send(ByteBuffer())
            if message.readableBytes == 0 { try await Task.sleep(for: .seconds(600)) }
        }
    }

    private static let methods: [RPCMethodHandler] =
        echoMethods + [
            .streaming(bytes: "Upload") { try await acknowledge($0) },
            .streaming(bytes: "Ordinary") { try await acknowledge($0) },
            .streaming(bytes: "Refuse") { call in
                for try await _ in call.requests { throw RPCError(.permissionDenied, "not this app") }
            },
        ]

    private static func server(_ pool: WindowPool) -> RPCServerConfiguration {
        var configuration = RPCServerConfiguration()
        configuration.bulkCalls = BulkCalls([method("Upload"), method("Refuse")], pool: pool)
        return configuration
    }

    /// Sends a message, and waits for its answer.
    private static func exchange(_ message: ByteBuffer, in call: RPCClientCall) async throws {
        try await call.send(message)
        var responses = call.responses.makeAsyncIterator()
        _ = try await responses.next()
    }

    @Test func aClientMaySendMegabytesThatTheHandlerHasNotRead() async throws {
        let pool = WindowPool(limit: 64 << 20)
        let server = Self.server(pool)
        try await withLoopback(Self.methods, server: server) { client, _ in
            try await client.withCall(method("Upload"), options: Self.options) { call in
                while server.streamWindow + pool.lentBytes < BulkWindow.maximumSize {
                    try await Self.exchange(Self.chunk, in: call)
                }
                try await Self.exchange(ByteBuffer(), in: call)
                for _ in 0..<Self.promised / Self.chunk.readableBytes { try await call.send(Self.chunk) }
                // The stalled call holds up no other.
                let answer = try await client.unary(method("Unary"), ByteBuffer(string: "a"), options: Self.options)
                #expect(String(buffer: answer) == "<a>")
            }
            try await eventually("the loan is returned") { pool.lentBytes == 0 }
        }
    }

    @Test func aServerMaySendMegabytesThatTheClientHasNotRead() async throws {
        let pool = WindowPool(limit: 64 << 20)
        var configuration = RPCClientConfiguration()
        configuration.bulkCalls = BulkCalls([method("Download")], pool: pool)
        let download = RPCMethodHandler.streaming(bytes: "Download") { call in
            for try await request in call.requests {
                let count = request.readableBytes == 0 ? Self.promised / Self.chunk.readableBytes - 1 : 1
                for _ in 0..<count { try await call.send(Self.chunk) }
            }
            call.setTrailingMetadata(["sent": "all"])
        }
        try await withLoopback([download], client: configuration) { client, _ in
            try await client.withCall(method("Download"), options: Self.options) { call in
                while configuration.streamWindow + pool.lentBytes < BulkWindow.maximumSize {
                    try await Self.exchange(ByteBuffer(string: "one"), in: call)
                }
                try await call.send(ByteBuffer())
                call.finishSending()
                // The trailers follow the last message.
                let trailers = await call.trailingMetadata()
                #expect(trailers["sent"] == "all")
            }
        }
    }

    @Test func anOrdinaryCallKeepsItsWindow() async throws {
        let pool = WindowPool(limit: 64 << 20)
        try await withLoopback(Self.methods, server: Self.server(pool)) { client, _ in
            try await client.withCall(method("Ordinary"), options: Self.options) { call in
                for _ in 0..<16 { try await Self.exchange(Self.chunk, in: call) }
                #expect(pool.lentBytes == 0)
            }
        }
    }

    /// The pool is checked when the call has ended on the server, but before its window is released.
    @Test(arguments: ["Upload", "Refuse"]) func aRefusedCallKeepsItsWindow(name: String) async throws {
        struct Guard: RPCAuthorizer {
            let pool: WindowPool
            let loans: AsyncStream<Int>.Continuation

            func authorize(_ caller: Caller, calling method: RPCMethod) throws {
                if method.name == "Upload" { throw RPCError(.permissionDenied, "not this role") }
            }

            func ended(_ call: RPCServerCall, after duration: Duration, _ error: RPCError?) {
                withExtendedLifetime(call) { _ = loans.yield(pool.lentBytes) }
            }
        }
        let pool = WindowPool(limit: 64 << 20)
        let (loans, continuation) = AsyncStream<Int>.makeStream()
        let authorizer = Guard(pool: pool, loans: continuation)
        try await withLoopback(Self.methods, authorizer: authorizer, server: Self.server(pool)) { client, _ in
            let request = ByteBuffer(repeating: 1, count: 1 << 20)
            let error = await failure { try await client.unary(method(name), request, options: Self.options) }
            #expect(error?.code == .permissionDenied)
        }
        let loan = await loans.first { _ in true }
        #expect(loan == 0)
    }

    @Test func oneConnectionsStalledCallsLeaveHalfOfThePoolToOthers() async throws {
        let pool = WindowPool(limit: 4 << 20)
        @Sendable func stall(_ count: Int, of client: RPCClient, then body: () async throws -> Void) async throws {
            guard count > 0 else { return try await body() }
            try await client.withCall(method("Upload"), options: Self.options) { call in
                for _ in 0..<32 { try await Self.exchange(Self.chunk, in: call) }
                try await Self.exchange(ByteBuffer(), in: call)
                try await stall(count - 1, of: client, then: body)
            }
        }
        try await withLoopback(Self.methods, server: Self.server(pool)) { greedy, _ in
            try await stall(8, of: greedy) {
                let taken = pool.lentBytes
                #expect(taken <= 2 << 20)
                let other = RPCClient(address: greedy.address)
                try await other.withCall(method("Upload"), options: Self.options) { call in
                    while pool.lentBytes < taken + (1 << 20) { try await Self.exchange(Self.chunk, in: call) }
                }
                await other.close()
            }
        }
    }
}
