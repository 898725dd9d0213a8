import StellarState
import Testing

@testable import StellarPeers

struct ClientAddressesTests {
    @Test func publicAddressesComeFirstAndTunnelsAreLeftOut() {
        let records = [
            NodeAddresses(local: ["10.0.0.1"], apiPort: 9000),
            NodeAddresses(local: ["10.0.0.2"], public: ["203.0.113.2", "2001:db8::2"], apiPort: 9001),
        ]
        let addresses = ClientAddresses.ordered(records, advertised: ["248.1.2.4:9000", "10.0.0.1:9000", ""])
        #expect(addresses == ["203.0.113.2:9001", "[2001:db8::2]:9001", "10.0.0.1:9000", "10.0.0.2:9001"])
    }
}
