import Testing

@testable import StellarTransfer

struct LocalNamesTests {
    @Test func aTrackedFileHasGitsSpellingAndClutterIsLeftOut() {
        let names = LocalNames(tracked: ["Img/caf\u{E9}.png", "Img/Logo.png"].map { Array($0.utf8) })
        func deployed(_ listed: [String], in parent: String) -> [[UInt8]] {
            names.deployed(listed.map { Array($0.utf8) }, in: Array(parent.utf8))
        }
        #expect(
            deployed(["img", ".DS_Store", "._img", "Thumbs.db", "a:Zone.Identifier"], in: "") == [Array("Img".utf8)]
        )
        #expect(
            deployed(["cafe\u{301}.png", "logo.png", "New.png"], in: "Img")
                == ["caf\u{E9}.png", "Logo.png", "New.png"].map { Array($0.utf8) }
        )
    }

    @Test(arguments: [
        ("rsync  version 3.2.7  protocol version 32\nCopyright", true),
        ("rsync  version v3.4.1  protocol version 31.PR4", true),
        ("openrsync: protocol version 29\nrsync version 2.6.9 compatible", false), ("", false),
    ])
    func rsyncIsChosenByItsProtocol(text: String, canSend: Bool) {
        #expect(LayerRsync.canSend(versionText: text) == canSend)
    }
}
