import StellarSystem
import Synchronization
import Testing

@Suite struct StreamBuffersTests {
    private func nest(_ depth: Int, in buffers: StreamBuffers) async throws {
        guard depth > 0 else { throw CancellationError() }
        try await buffers.reusing { try await nest(depth - 1, in: buffers) }
    }

    @Test(arguments: [
        (1, [true, false]), (StreamBuffers.maximumStreams, [true, false]),
        (StreamBuffers.maximumStreams + 5, [true, false, true, false]),
    ])
    func buffersAreReusedOnlyWhileAFewStreamsRun(streams: Int, expected: [Bool]) async {
        let settings = Mutex<[Bool]>([])
        let buffers = StreamBuffers { reuses in settings.withLock { $0.append(reuses) } }
        try? await nest(streams, in: buffers)
        let seen = settings.withLock { $0 }
        #expect(seen == expected)
    }
}
