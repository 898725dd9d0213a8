import StellarRPC
import Testing

@Suite struct ClientHelloTests {
    /// A server that does not support the key's group would request a second ClientHello, which is never sent.
    @Test func offersP256KeyShare() throws {
        let hello = try ClientHello.bytes(for: "shop.org")
        // The extension key_share (RFC 8446, section 4.2.8) with one key: secp256r1, 65 bytes, not compressed.
        let keyShare: [UInt8] = [0, 51, 0, 71, 0, 69, 0, 23, 0, 65, 4]
        #expect(hello.contains(keyShare))
        #expect(hello.contains("shop.org".utf8))
    }
}
