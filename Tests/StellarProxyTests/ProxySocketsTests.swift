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

    @Test(arguments: 1...3) func connectionsWorkAfterFailedStarts(failures: Int) throws {
        let sockets = ProxySockets(store: SocketStore(path: "/nonexistent"))
        defer { sockets.release() }
        let socket = ProxySocket.loopback(try #require(ProxyTarget("127.0.0.1:0")))
        let listener = try #require(try sockets.hold([socket])[socket])
        for _ in 1...failures { sockets.setListening(false) }
        sockets.setListening(true)

        var address = sockaddr()
        var size = socklen_t(MemoryLayout<sockaddr>.size)
        let client = Glibc.socket(AF_INET, Int32(SOCK_STREAM.rawValue), 0)
        defer { close(client) }
        try #require(getsockname(listener, &address, &size) == 0 && connect(client, &address, size) == 0)
        var waiting = pollfd(fd: listener, events: Int16(POLLIN), revents: 0)
        poll(&waiting, 1, 10_000)
        let connection = accept(listener, nil, nil)
        try #require(connection >= 0)
        defer { close(connection) }
        // An end of file here would make Caddy cancel the request.
        var byte: UInt8 = 0
        let result = (recv(connection, &byte, 1, Int32(MSG_DONTWAIT)), errno)
        #expect(result == (-1, EAGAIN))
    }
}
