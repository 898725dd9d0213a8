import Testing

@testable import StellarCLI

struct PortAddressTests {
    @Test func printsTheAddressAsComposeDoes() {
        #expect(Ports.address(of: 80, in: "8080:80") == "0.0.0.0:8080")
        #expect(Ports.address(of: 81, in: "127.0.0.1:8080-8081:80-81/udp") == "127.0.0.1:8081")
        #expect(Ports.address(of: 79, in: "8080:80") == nil)
        #expect(Ports.address(of: 81, in: "8080:80") == nil)
    }
}
