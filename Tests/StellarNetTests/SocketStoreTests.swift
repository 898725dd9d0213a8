import Glibc
import StellarTestKit
import Testing

@testable import StellarNet

struct SocketStoreTests {
    @Test func nextServerTakesOverTheDescriptors() async throws {
        try await TemporaryDirectory.with { directory in
            let store = SocketStore(path: "\(directory)/s")
            var ends: [Int32] = [0, 0]
            socketpair(AF_UNIX, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0, &ends)
            defer { close(ends[0]) }
            try store.start()
            try await eventually("the socket is stored") { store.exchange { _ in ["end": ends[1]] } }
            close(ends[1])

            try store.start()
            var returned: SocketStore.Sockets = [:]
            _ = store.exchange {
                returned = $0
                return [:]
            }
            close(try #require(returned["end"]))
            try await eventually("neither server keeps a copy") {
                var byte: UInt8 = 0
                return recv(ends[0], &byte, 1, Int32(MSG_DONTWAIT)) == 0
            }
        }
    }
}
