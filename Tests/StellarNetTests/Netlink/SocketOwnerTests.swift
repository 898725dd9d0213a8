import Glibc
import StellarTestKit
import Testing

@testable import StellarNet

/// The user at the other end of a connection, as the kernel knows it.
@Suite struct SocketOwnerTests {
    /// Sockets on loopback: one that listens on all addresses, and a client that is connected to it.
    private final class Sockets {
        private static let kind = Int32(SOCK_STREAM.rawValue) | Int32(SOCK_CLOEXEC.rawValue)
        private let listener = socket(AF_INET, kind, 0)
        private var client = socket(AF_INET, kind, 0)
        private var accepted: Int32 = -1
        private(set) var serverEnd = ""
        private(set) var clientEnd = ""

        init() throws {
            // The kernel chooses the port.
            try #require(Self.address(port: 0) { bind(listener, $0, $1) } == 0)
            try #require(listen(listener, 8) == 0)
            try #require(Self.address(port: Self.port(listener)) { connect(client, $0, $1) } == 0)
            accepted = accept(listener, nil, nil)
            serverEnd = "127.0.0.1:\(Self.port(listener))"
            clientEnd = "127.0.0.1:\(Self.port(client))"
        }

        func closeClient() {
            close(client)
            client = -1
        }

        deinit {
            for descriptor in [listener, client, accepted] { close(descriptor) }
        }

        /// A `struct sockaddr_in` (ip(7)) of any address, byte by byte: several C modules define the type.
        private static func address(port: UInt16, _ call: (UnsafePointer<sockaddr>, socklen_t) -> Int32) -> Int32 {
            var bytes = [UInt8](repeating: 0, count: 16)
            (bytes[0], bytes[2], bytes[3]) = (UInt8(AF_INET), UInt8(port >> 8), UInt8(port & 0xff))
            return bytes.withUnsafeBytes { raw in
                raw.withMemoryRebound(to: sockaddr.self) { $0.baseAddress.map { call($0, 16) } ?? -1 }
            }
        }

        private static func port(_ descriptor: Int32) -> UInt16 {
            var (bytes, length) = ([UInt8](repeating: 0, count: 16), socklen_t(16))
            bytes.withUnsafeMutableBytes { raw in
                _ = raw.withMemoryRebound(to: sockaddr.self) { getsockname(descriptor, $0.baseAddress, &length) }
            }
            return UInt16(bytes[2]) << 8 | UInt16(bytes[3])
        }
    }

    @Test func findsOwnerOfLocalClient() throws {
        let sockets = try Sockets()
        #expect(try SocketOwner.user(of: sockets.clientEnd, connectedTo: sockets.serverEnd) == getuid())
    }

    /// The kernel falls back to the listening socket, which may be root's. A container could choose its port to exploit
    /// that.
    @Test func listeningSocketHasNoOwner() throws {
        let sockets = try Sockets()
        #expect(try SocketOwner.user(of: sockets.serverEnd, connectedTo: "127.0.0.1:1") == nil)
    }

    /// The kernel reports a closed socket as owned by root.
    @Test func closedSocketHasNoOwner() async throws {
        let sockets = try Sockets()
        sockets.closeClient()
        // A process that another test has just forked holds the socket until it calls exec.
        try await eventually("the socket is closed") {
            try SocketOwner.user(of: sockets.clientEnd, connectedTo: sockets.serverEnd) == nil ? true : nil
        }
    }

    @Test(arguments: [
        "unknown", "127.0.0.1", "127.0.0.1:70000", "[::1]:80", "10.0.0.1:1", "",
    ])
    func nonLocalClientHasNoOwner(end: String) throws {
        #expect(try SocketOwner.user(of: end, connectedTo: "127.0.0.1:9000") == nil)
    }

    @Test func socketEndsUseKernelEncoding() {
        let mapped = SocketEnds(local: "[::ffff:10.0.0.1]:258", remote: "10.0.0.2:1")
        #expect(mapped == SocketEnds(local: "10.0.0.1:258", remote: "10.0.0.2:1"))
        #expect(mapped?.bytes.prefix(8) == [1, 2, 0, 1, 10, 0, 0, 1])
        #expect(SocketEnds(local: "[::1]:1", remote: "[::1]:2")?.bytes.count == SocketEnds.byteCount)
    }
}
