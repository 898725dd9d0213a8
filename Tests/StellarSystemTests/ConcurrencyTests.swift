import StellarSystem
import Testing

struct ConcurrencyTests {
    @Test func backoffGrowsToItsLimit() {
        let backoff = Backoff(from: .seconds(1), to: .seconds(5))
        #expect([0, 1, 2, 3, 4, .max].map { backoff.delay(failures: $0).components.seconds } == [1, 1, 2, 4, 5, 5])
        #expect(backoff.delay(after: .zero) == .seconds(1))
    }

    @Test func timeoutThrowsTheGivenError() async {
        struct Late: Error {}
        await #expect(throws: Late.self) {
            try await HostClock.system.withTimeout(.zero, throwing: Late()) { try await Task.sleep(for: .seconds(600)) }
        }
    }

    @Test func blockingCallCanIgnoreCancellation() async throws {
        let result = try await Task {
            withUnsafeCurrentTask { $0?.cancel() }
            return try await blocking(evenIfCancelled: true) { 1 }
        }.value
        #expect(result == 1)
    }
}
