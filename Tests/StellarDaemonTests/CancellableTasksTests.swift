import Testing

@testable import StellarDaemon
@testable import StellarState

/// Work that somebody else may end.
@Suite(.timeLimit(.minutes(5))) struct CancellableTasksTests {
    private let work = CancellableTasks<String>()

    private func reason(_ body: () async throws -> Void) async -> String? {
        do {
            try await body()
            return nil
        } catch {
            return Cause(of: error).message
        }
    }

    @Test func whatRunsIsEnded() async {
        async let reason = reason {
            try await work.run("a", isEndedAs: "no more") { try await Task.sleep(for: .seconds(600)) }
        }
        while !work.end("a", as: "a later one") { await Task.yield() }
        #expect(await reason == "a later one")
        #expect(!work.isRunning("a") && !work.end("a"))
    }

    /// A later create that comes between two parts would otherwise wait for all the images of the earlier one.
    @Test func whatComesBetweenTwoPartsEndsTheSecond() async {
        let reason = await reason {
            try await work.during("a") {
                try await work.run("a", isEndedAs: "no more") {}
                #expect(work.end("a"))
                try await work.run("a", isEndedAs: "no more") { _ = Issue.record("it runs all the same") }
            }
        }
        #expect(reason == "no more" && !work.isRunning("a"))
        #expect(await self.reason { try await work.run("a", isEndedAs: "no more") {} } == nil)
    }
}
