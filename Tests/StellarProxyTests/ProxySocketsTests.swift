import Glibc
import StellarNet
import Testing

@testable import StellarProxy

struct ProxySocketsTests {
    @Test func optionThatSharesAPortDoesNotOutliveCaddy() throws {
        let sockets = ProxySockets(store: SocketStore(path: "/nonexistent"))
        defer { sockets.release() }
        let held = try sockets.hold([.tcp(0)])
        let descriptor = try #require(held[.tcp(0)])
        var value: Int32 = 1
        var size = socklen_t(MemoryLayout<Int32>.size)
        setsockopt(descriptor, SOL_SOCKET, SO_REUSEPORT, &value, size)
        sockets.resetOptions()
        getsockopt(descriptor, SOL_SOCKET, SO_REUSEPORT, &value, &size)
        #expect(value == 0)
    }
}
