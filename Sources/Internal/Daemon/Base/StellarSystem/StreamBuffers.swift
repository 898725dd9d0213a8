import CStellarLinux
import Glibc
import Synchronization

/// Lets the allocator reuse large buffers while data is streamed.
///
/// After ``ProcessMemory/returnLargeBuffers()``, each message of a stream is mapped, faulted in and unmapped several times on its
/// way, which costs more than copying and encrypting it.
package final class StreamBuffers: Sendable {
    package static let process: StreamBuffers = StreamBuffers { StreamBuffers.configureAllocator(reuses: $0) }

    /// With more streams than this, as in a flood, memory matters more than speed.
    package static let maximumStreams: Int = 8
    /// In bytes. It is above the buffer of the largest chunk that a stream sends.
    private static let reusedSize: Int32 = 1 << 20
    /// The free bytes that each heap keeps at its end, with and without reuse. The second is glibc's default (mallopt(3)).
    private static let keptBytes: Int32 = 2 << 20
    private static let defaultKeptBytes: Int32 = 128 << 10

    private let streams: Mutex<Int> = Mutex(0)
    private let setReuse: @Sendable (Bool) -> Void

    package init(setReuse: @escaping @Sendable (Bool) -> Void) {
        self.setReuse = setReuse
    }

    /// Runs `body`, which streams data.
    package func reusing(_ body: () async throws -> Void) async rethrows {
        count(1)
        defer { count(-1) }
        try await body()
    }

    private func count(_ change: Int) {
        let range: ClosedRange<Int> = 1...Self.maximumStreams
        streams.withLock { (streams: inout Int) in
            let wasReusing: Bool = range.contains(streams)
            streams += change
            if range.contains(streams) != wasReusing { setReuse(!wasReusing) }
        }
    }

    private static func configureAllocator(reuses: Bool) {
        mallopt(M_TRIM_THRESHOLD, reuses ? keptBytes : defaultKeptBytes)
        guard reuses else { return ProcessMemory.returnLargeBuffers() }
        mallopt(M_MMAP_THRESHOLD, reusedSize)
    }
}
