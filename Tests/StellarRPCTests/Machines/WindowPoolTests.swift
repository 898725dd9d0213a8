import NIOCore
import StellarRPC
import Synchronization
import Testing

@Suite struct WindowPoolTests {
    private static let initial = 256 << 10

    /// A call whose reader has kept up with a long transfer.
    private static func grown(from pool: WindowPool) -> (window: BulkWindow, size: Int) {
        let size = Mutex(initial)
        let window = BulkWindow(size: initial, pool: pool) { new in size.withLock { $0 = new } }
        for _ in 0..<1000 {
            window.didRead(64 << 10)
            window.readerWaits()
        }
        return (window, size.withLock { $0 })
    }

    @Test func aWindowDoublesWhenItsReaderHasReadHalfOfItAndWaits() {
        let sizes = Mutex<[Int]>([])
        let window = BulkWindow(size: 1000, pool: WindowPool(limit: 1 << 20)) { new in
            sizes.withLock { $0.append(new) }
        }
        window.readerWaits()
        window.didRead(499)
        window.readerWaits()
        // A reader that never waits is the bottleneck.
        window.didRead(1_000_000)
        #expect(sizes.withLock { $0 }.isEmpty)
        window.readerWaits()
        window.didRead(999)
        window.readerWaits()
        #expect(sizes.withLock { $0 } == [2000])
        window.didRead(1)
        window.readerWaits()
        #expect(sizes.withLock { $0 } == [2000, 4000])
    }

    @Test func aTrickleBorrowsNothing() {
        let pool = WindowPool(limit: 1 << 20)
        let window = BulkWindow(size: 1000, pool: pool) { _ in }
        let start = ContinuousClock.now
        for minute in 1...100 {
            window.didRead(500)
            window.readerWaits(at: start + .seconds(60 * minute))
        }
        #expect(pool.lentBytes == 0)
        window.didRead(500)
        window.readerWaits(at: start + .seconds(6001))
        #expect(pool.lentBytes == 1000)
    }

    @Test func halfOfAFullWindowCoversAGigabitAtFiftyMilliseconds() {
        let size = Self.grown(from: WindowPool(limit: 64 << 20).share()).size
        #expect(size == BulkWindow.maximumSize && size / 2 >= 1_000_000_000 / 8 / 20)
    }

    @Test func stalledCallsLeaveRoomAndStayWithinTheLimit() {
        let pool = WindowPool(limit: 64 << 20)
        let greedy = pool.share()
        var calls = (0..<128).map { _ in Self.grown(from: greedy) }
        // The third still fills 200 Mbit/s at 50 ms.
        #expect(calls[2].size / 2 >= 200_000_000 / 8 / 20)
        #expect(pool.lentBytes <= 32 << 20)
        calls.append(Self.grown(from: pool.share()))
        #expect(calls.last?.size == BulkWindow.maximumSize)
        calls += (0..<128).map { _ in Self.grown(from: pool.share()) }
        #expect(calls.reduce(0) { $0 + $1.size - Self.initial } <= 64 << 20)
        calls = []
        #expect(pool.lentBytes == 0 && greedy.lentBytes == 0)
    }

    @Test func tinyMessagesCountWithTheirOverhead() {
        let unread = SharedCount()
        var inbox: MessageInbox? = MessageInbox(unread: unread, window: nil) { _ in }
        _ = inbox?.receive(Array(repeating: ByteBuffer(bytes: [1]), count: 1000), credit: 6000)
        #expect(unread.value > 100_000)
        inbox = nil
        #expect(unread.value == 0)
    }

    /// Two sessions without a socket. The server returns no credit, so the client sends exactly one window.
    @Test(arguments: [nil, 4 << 20] as [Int?]) func aPeerMaySendOneWindowBeforeAnythingIsRead(widened: Int?) throws {
        var settings = HTTP2Session.Settings()
        settings.streamWindow = Self.initial
        settings.connectionWindow = HTTP2Session.connectionWindow(forStreamWindow: Self.initial)
        settings.maxConcurrentStreams = 1
        let server = try HTTP2Session(role: .server, settings: settings)
        let client = try HTTP2Session(role: .client, settings: .init())
        var received = 0
        func exchange() throws {
            for _ in 0..<4 {
                for (sender, receiver) in [(client, server), (server, client)] {
                    var bytes = ByteBuffer()
                    _ = try sender.produceOutput(into: &bytes, limit: .max)
                    if bytes.readableBytes > 0 { try receiver.receive(bytes) }
                }
            }
            for case .data(_, let bytes) in server.takeEvents() { received += bytes.readableBytes }
        }
        let headers = [HTTP2Header(":authority", "test")] + ServerConnectionMachineTests.headers("Many")
        let stream = try client.submitRequest(headers, gate: nil)
        client.send(stream, message: ByteBuffer(repeating: 0, count: 8 << 20))
        try exchange()
        if let widened { server.widen(stream, to: widened) }
        try exchange()
        #expect(received == widened ?? Self.initial)
    }
}
