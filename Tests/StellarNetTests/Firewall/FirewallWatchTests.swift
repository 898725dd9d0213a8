import Testing

@testable import StellarNet

struct FirewallWatchTests {
    private actor Kernel {
        var generation: UInt32 = 1

        func commit(_ transactions: UInt32) { generation += transactions }
    }

    @Test(arguments: [(0, 2, 0), (1, 2, 0), (0, 3, 0), (0, 2, 1), (1, 1, 0), (0, 1, 1)] as [(UInt32, UInt32, UInt32)])
    func onlyOwnTransactionsKeepTheEpoch(before: UInt32, during: UInt32, after: UInt32) async throws {
        let kernel = Kernel()
        let watch = FirewallWatch { await kernel.generation }
        let first = await watch.epoch()
        await kernel.commit(before)
        try await watch.commit(transactions: 2) { await kernel.commit(during) }
        await kernel.commit(after)
        let isKept = await watch.epoch() == first
        let isOwn = [before, during, after] == [0, 2, 0]
        #expect(isKept == isOwn)
    }

    @Test func unknownGenerationCountsAsAChange() async {
        let watch = FirewallWatch { nil }
        let epochs = await [watch.epoch(), watch.epoch()]
        #expect(epochs[0] != epochs[1])
    }
}
