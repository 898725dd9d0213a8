import Testing

@testable import StellarDaemon
@testable import StellarHost

@Suite struct ReplicaMeterTests {
    /// A table of proc_pid_net(5).
    @Test func trafficSumsAllInterfacesExceptLoopback() {
        let table = """
            Inter-|   Receive                                                |  Transmit
             face |bytes    packets errs drop fifo frame compressed multicast|bytes    packets errs drop fifo colls carrier
                lo:     900      10    0    0    0     0          0         0      900      10    0    0    0     0       0
              eth0:    1500      12    0    0    0     0          0         0     2500      11    0    0    0     0       0
              eth1:       7       1    0    0    0     0          0         0        3       1    0    0    0     0       0
            """
        #expect(ReplicaMeter.traffic(table) == (1507, 2503))
        #expect(ReplicaMeter.traffic("") == (0, 0))
    }
}
