import Testing

@testable import StellarGossip

@Suite struct KeyringTests {
    /// Compared with Python: hmac.new(key, b"proxy storage\\x01", hashlib.sha256).
    @Test func derivedKeyMatchesHKDFExpand() throws {
        let key = try #require(GossipKey(Array(0..<16)))
        let derived = key.derived(for: "proxy storage")
        #expect(Hex.encode(derived.bytes) == "332f598d66005f680dc067e0b7d883f1440ea32327894ea55618a625f411e095")
        #expect(key.derived(for: "other") != derived)
    }
}
