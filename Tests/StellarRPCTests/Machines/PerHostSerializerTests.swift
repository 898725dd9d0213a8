import NIOCore
import SeededRandom
import StellarRPC
import StellarTestKit
import Synchronization
import Testing

@Suite(.timeLimit(.minutes(5))) struct PerHostSerializerTests {
    /// Counts the checks that run at the same time.
    private final class SlowCheck: RPCRequestCheck {
        let counts = Mutex((now: 0, most: 0, all: 0))

        func check(_ request: ByteBuffer, of method: RPCMethod) throws(RPCError) -> Int {
            counts.withLock { counts in
                counts.now += 1
                (counts.most, counts.all) = (max(counts.most, counts.now), counts.all + 1)
            }
            let end = ContinuousClock.now + .milliseconds(5)
            while .now < end {}
            counts.withLock { $0.now -= 1 }
            return 1
        }
    }

    @Test func largeRequestsAreCheckedSeriallyPerHost() async throws {
        let check = SlowCheck()
        var configuration = RPCServerConfiguration()
        configuration.requestCheck = check
        try await withLoopback(echoMethods, server: configuration) { client, _ in
            try await withThrowingTaskGroup(of: Void.self) { group in
                for _ in 0..<20 {
                    group.addTask {
                        _ = try await client.unary(method("Unary"), ByteBuffer(repeating: 65, count: 10_000))
                    }
                }
                try await group.waitForAll()
            }
        }
        #expect(check.counts.withLock { $0.most } == 1 && check.counts.withLock { $0.all } == 20)
    }

    /// A client that is cancelled while running or waiting must not block the others.
    @Test func cancellationDoesNotBlockOtherWaiters() async throws {
        let turns = PerHostSerializer()
        var random = SplitMix64(seed: 7)
        for _ in 0..<50 {
            await withTaskGroup(of: Void.self) { group in
                for _ in 0..<20 {
                    let isCancelled = Bool.random(using: &random)
                    group.addTask {
                        let task = Task { try await turns.take("a") { for _ in 0..<1000 {} } }
                        if isCancelled { task.cancel() }
                        _ = await task.result
                    }
                }
            }
            try await expectEqual(turns.take("a") { 1 }, 1)
        }
    }
}
