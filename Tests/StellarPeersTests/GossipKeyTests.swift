import Glibc
import StellarAPI
import StellarCore
import StellarGossip
import StellarTestKit
import Testing

@testable import StellarDaemon
@testable import StellarPeers
@testable import StellarState
@testable import StellarSystem

@Suite struct GossipKeyTests {
    private static let bytes = [UInt8](0..<32)

    @Test func fingerprintIsSHA256Prefix() {
        // sha256sum of the 32 bytes 00 01 … 1f.
        #expect(GossipKey(Self.bytes)?.fingerprint == "630dcd2966c43366")
    }

    @Test func keysAreStoredForRootOnly() async throws {
        try await TemporaryDirectory.with { directory in
            let file = KeyringFile(path: "\(directory)/keys.json")
            let error = #expect(throws: StartError.self) { try file.load() }
            #expect(!file.exists && error?.description.contains(file.path) == true)
            let keyring = Keyring(try #require(GossipKey(Self.bytes)))
            try file.save(keyring)
            var status = stat()
            #expect(stat(file.path, &status) == 0 && status.st_mode & 0o777 == 0o600)
            try expectEqual(file.load(), keyring)
        }
    }

    @Test(arguments: ["", "{}", "[1]", "[\"c2hvcnQ=\"]", "[]", "\u{0}"])
    func errorNamesDamagedKeyringFile(_ content: String) async throws {
        try await TemporaryDirectory.with { directory in
            let path = "\(directory)/keys.json"
            try TemporaryDirectory.write(content.utf8, to: path)
            let error = #expect(throws: StartError.self) { try KeyringFile(path: path).load() }
            #expect(error?.description.contains(path) == true, "\(error)")
            #expect(error?.description.contains("c2hvcnQ") == false)
        }
    }
}

@Suite struct NodeAnnouncementTests {
    @Test func announcementsRoundTrip() throws {
        let announcement = NodeAnnouncement(address: "[fd00::1]:9000", labels: ["zone": "a", "disk": "ssd"])
        let (bytes, left) = try announcement.metadata()
        #expect(NodeAnnouncement(metadata: bytes) == announcement)
        #expect(left.isEmpty && bytes.count < 60)
        // Equal labels must give equal bytes, or each start would gossip a change.
        try expectEqual(announcement.metadata().bytes, bytes)
    }

    @Test func oversizedLabelsAreDroppedAndReported() throws {
        let long = String(repeating: "x", count: 200)
        let announcement = NodeAnnouncement(
            address: "10.0.0.1:9000",
            labels: ["a": long, "b": long, "c": long, "d": "short"]
        )
        let (bytes, left) = try announcement.metadata()
        #expect(bytes.count <= WireLimits.metadata && left == ["c"])
        #expect(NodeAnnouncement(metadata: bytes).labels.dictionary.keys.sorted() == ["a", "b", "d"])
    }

    @Test func toleratesMalformedAnnouncements() {
        for bytes in [[], [0xFF], [UInt8](repeating: 0x0A, count: 512), Array("role=web".utf8)] {
            #expect(NodeAnnouncement(metadata: bytes).address == "")
        }
    }
}
