import Testing

@testable import StellarClient

struct CompressionLevelTests {
    @Test func levelFollowsTheLink() {
        var compression = CompressionLevel()
        // The buffers take the first bytes at once, whatever the link.
        compression.didSend(1 << 20, waiting: .zero)
        #expect(compression.level == 1)
        for (milliseconds, level) in [(2000, 6), (0, 1), (10, 0), (10, 0), (400, 1)] {
            compression.didSend(4 << 20, waiting: .milliseconds(milliseconds))
            #expect(compression.level == level)
        }
    }
}
