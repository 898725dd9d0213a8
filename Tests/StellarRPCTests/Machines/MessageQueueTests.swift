import NIOCore
import SeededRandom
import Testing

@testable import StellarRPC

struct MessageQueueTests {
    @Test func tinyMessagesShareBuffers() {
        var queue = MessageQueue()
        for _ in 0..<100_000 { queue.append(ByteBuffer(bytes: [1])) }
        #expect(queue.count == 100_000)
        #expect(queue.bufferCount < 100)
    }

    @Test func messagesOfAnySizeComeBackInOrder() {
        var random = SplitMix64(seed: 1)
        var queue = MessageQueue()
        var expected: ArraySlice<ByteBuffer> = []
        for index in 0..<5000 {
            let size = [0, 1, 7, 1024, 1025].randomElement(using: &random)!
            let message = ByteBuffer(repeating: UInt8(index % 251), count: size)
            queue.append(message)
            expected.append(message)
            if index % 3 == 0 { #expect(queue.popFirst() == expected.popFirst()) }
        }
        while let message = expected.popFirst() { #expect(queue.popFirst() == message) }
        #expect(queue.isEmpty && queue.popFirst() == nil)
    }
}
