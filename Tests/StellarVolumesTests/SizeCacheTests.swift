import StellarSystem
import StellarTestKit
import Synchronization
import Testing

@testable import StellarVolumes

@Suite(.timeLimit(.minutes(5))) struct SizeCacheTests {
    @Test func aFailedMeasurementIsNotRepeatedAtOnce() async {
        struct Unreadable: Error {}
        let walks = Mutex(0)
        let cache = SizeCache(clock: .system) { _ in
            walks.withLock { $0 += 1 }
            throw Unreadable()
        }
        for _ in 0..<3 {
            let sizes = await cache.estimates(of: ["a": SizeCache.Tree(path: "broken")])
            #expect(sizes.isEmpty)
        }
        let count = walks.withLock { $0 }
        #expect(count == 1)
    }

    @Test func aSlowMeasurementDelaysNoOtherAndRunsOnce() async throws {
        let (gate, opener) = AsyncStream<Void>.makeStream()
        let walks = Mutex(0)
        let cache = SizeCache(clock: .system) { path in
            guard path == "huge" else { return 1 }
            walks.withLock { $0 += 1 }
            for await _ in gate {}
            return 1000
        }
        let trees = ["a": SizeCache.Tree(path: "huge"), "b": SizeCache.Tree(path: "small")]
        for _ in 0..<2 {
            try await eventually("the small one is known") { await cache.estimates(of: trees) == ["b": 1] }
        }
        opener.finish()
        for _ in 0..<2 { try await eventually("both are known") { await cache.estimates(of: trees)["a"] == 1000 } }
        let count = walks.withLock { $0 }
        #expect(count == 1)
    }
}
