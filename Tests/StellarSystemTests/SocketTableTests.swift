import StellarSystem
import Testing

struct SocketTableTests {
    /// - Parameter sockets: Each is a local address and port, and a state.
    private func table(_ sockets: [String]) -> String {
        let rows = sockets.map { $0.split(separator: " ") }.map {
            "0: \($0[0]) 030010AC:C350 \($0[1]) 00000000:00000000 00:00000000 00000000 0 0 41 1\n"
        }
        return "heading\n" + rows.joined()
    }

    @Test(
        arguments: [
            ([], false),
            (["00000000:1F90 0A"], false),
            // Established, still in the handshake, and closed with a response that is not acknowledged yet.
            (["00000000:1F90 0A", "020010AC:1F90 01"], true),
            (["00000000:1F90 0A", "020010AC:1F90 03"], true),
            (["00000000:1F90 0A", "020010AC:1F90 04"], true),
            (["00000000:1F90 0A", "020010AC:1F90 05", "020010AC:1F90 06"], false),
            // An outgoing connection, and a server in the same range of ports.
            (["00000000:1F90 0A", "020010AC:C383 01"], false),
            (["00000000000000000000000000000000:C383 0A", "0000000000000000FFFF0000020010AC:C383 01"], true),
            (["020010AC:1F90 01"], true),
            (["00000000:1F90 0A", "0100007F:1F90 01", "00000000000000000000000001000000:1F90 01"], false),
        ] as [([String], Bool)]
    )
    func onlyIncomingConnectionsAreClients(sockets: [String], hasClients: Bool) {
        #expect(SocketTable.mayHaveClients(tcp: [table(sockets)], udp: []) == hasClients)
    }

    @Test func aUDPServerMayAlwaysHaveClients() {
        #expect(SocketTable.mayHaveClients(tcp: [], udp: [table(["00000000:0035 07"])]))
        #expect(!SocketTable.mayHaveClients(tcp: [], udp: [table(["0B00007F:0035 07", "020010AC:C383 01"])]))
    }

    @Test func aProcessThatCannotBeInspectedMayHaveClients() {
        #expect(SocketTable.mayHaveClients(ofProcess: .max))
    }
}
