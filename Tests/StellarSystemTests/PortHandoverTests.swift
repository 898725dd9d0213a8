import Glibc
import StellarSystem
import StellarTestKit
import Testing

struct PortHandoverTests {
    @Test func takeoverSocketReceivesAllDatagrams() async throws {
        var port: UInt16 = 0
        let exclusive = LoopbackSocket.open(SOCK_DGRAM, port: &port)
        #expect(Self.takeOver(port: port) == -EADDRINUSE)
        close(exclusive)
        var former = Self.takeOver(port: port)
        #expect(exchange(port, [former]) == [Self.clients])
        // As in two upgrades.
        for _ in 0..<2 {
            #expect(Self.takeOver(port: port) == -EADDRINUSE)
            kill(getpid(), PortHandover.signal)
            let next = try await eventually("the port is shared") { [port] in
                [Self.takeOver(port: port)].first { $0 >= 0 }
            }
            #expect(exchange(port, [former, next]) == [0, Self.clients])
            close(former)
            #expect(exchange(port, [next]) == [Self.clients])
            former = next
        }
        close(former)
    }

    /// Returns a UDP socket on 127.0.0.1, or -errno.
    private static func takeOver(port: UInt16) -> Int32 {
        let descriptor = socket(AF_INET, Int32(SOCK_DGRAM.rawValue) | Int32(SOCK_CLOEXEC.rawValue), 0)
        let isBound = PortHandover.takeOver(descriptor) {
            withUnsafeBytes(of: address(port)) { bytes in
                bind(descriptor, bytes.baseAddress?.assumingMemoryBound(to: sockaddr.self), socklen_t(bytes.count)) == 0
            }
        }
        guard !isBound else { return descriptor }
        defer { close(descriptor) }
        return -errno
    }

    private static func address(_ port: UInt16) -> sockaddr_in {
        var address = sockaddr_in()
        (address.sin_family, address.sin_port) = (sa_family_t(AF_INET), port.bigEndian)
        address.sin_addr.s_addr = UInt32(0x7f00_0001).bigEndian
        return address
    }

    /// By default the kernel chooses a socket by the client's port.
    private static let clients = 32

    /// Sends a datagram from each client, and returns how many each server got.
    private func exchange(_ port: UInt16, _ servers: [Int32]) -> [Int] {
        for _ in 0..<Self.clients {
            let client = socket(AF_INET, Int32(SOCK_DGRAM.rawValue), 0)
            defer { close(client) }
            withUnsafeBytes(of: Self.address(port)) { bytes in
                let address = bytes.baseAddress?.assumingMemoryBound(to: sockaddr.self)
                _ = sendto(client, "x", 1, 0, address, socklen_t(bytes.count))
            }
        }
        return servers.map { server in
            var (count, waiting, byte) = (0, pollfd(fd: server, events: Int16(POLLIN), revents: 0), UInt8(0))
            while count < Self.clients, poll(&waiting, 1, 200) == 1, recv(server, &byte, 1, 0) == 1 { count += 1 }
            return count
        }
    }
}
