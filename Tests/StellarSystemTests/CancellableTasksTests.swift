import StellarCore
import StellarTestKit
import Testing

@testable import StellarSystem

/// Tests tasks that another caller can cancel by name.
@Suite(.timeLimit(.minutes(5))) struct CancellableTasksTests {
    private let work = CancellableTasks<String>()

    private func reason(_ body: () async throws -> Void) async -> String? {
        do {
            try await body()
            return nil
        } catch {
            return StellarError(of: error).message
        }
    }

    @Test func cancelStopsRunningTask() async {
        async let reason = reason {
            try await work.run("a", isEndedAs: "no more") { try await Task.sleep(for: .seconds(600)) }
        }
        while !work.end("a", as: "a later one") { await Task.yield() }
        await expectEqual(reason, "a later one")
        #expect(!work.isRunning("a") && !work.end("a"))
    }

    /// Otherwise, a deploy that arrives between two steps would wait for all of the earlier deploy's images.
    @Test func cancelBetweenTwoStepsStopsTheSecond() async {
        let reason = await reason {
            try await work.during("a") {
                try await work.run("a", isEndedAs: "no more") {}
                #expect(work.end("a"))
                try await work.run("a", isEndedAs: "no more") { _ = Issue.record("it runs all the same") }
            }
        }
        #expect(reason == "no more" && !work.isRunning("a"))
        await expectNil(self.reason { try await work.run("a", isEndedAs: "no more") {} })
    }
}
