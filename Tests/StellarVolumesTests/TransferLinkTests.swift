import StellarTestKit
import StellarTransfer
import Testing

@testable import StellarVolumes

@Suite struct TransferLinkTests {
    @Test(arguments: [
        ("Checksum list:\n    md5 none\nCompress list:\n    zstd lz4 zlibx zlib none\n", ["zlibx", "zstd"]),
        ("Compress list:\n    zlibx zlib none\nDaemon auth list:\n    zstd\n", ["zlibx"]),
        ("rsync  version 3.1.3  protocol version 31\n", []),
    ])
    func onlyListedAlgorithmsCount(text: String, names: [String]) {
        #expect(TransferMode.Compression.listed(inVersionText: text).map(\.rawValue).sorted() == names)
    }

    @Test func rsyncIsAskedAgainOnlyAfterAnUpgrade() async throws {
        try await TemporaryDirectory.with { directory in
            for name in ["zlibx", "zstd"] {
                let install = """
                    cd \(directory); printf 'Compress list:\\n \(name)\\n' > text
                    printf '#!/bin/sh\\ncd \(directory); echo run >> runs; cat text\\n' > new
                    chmod +x new; mv new rsync
                    """
                try await ChildProcess.check("sh", ["-ec", install])
                for _ in 1...3 {
                    let found = await TransferMode.Compression.listed(by: "\(directory)/rsync")
                    #expect(found.map(\.rawValue) == [name])
                }
            }
            try await expectEqual(ChildProcess.check("cat", ["\(directory)/runs"]), "run\nrun\n")
        }
    }

    @Test func zlibIsOnlyForLinksThatNeedIt() {
        #expect(TransferLink(compressions: [.zstd, .zlibx]).compression == .zstd)
        #expect(TransferLink(compressions: [.zlibx]).compression == nil)
        #expect(TransferLink(compressions: [.zlibx], isDistant: true).compression == .zlibx)
        #expect(TransferLink(isMetered: true).compression == nil)
    }

    @Test func onlyLargeStepsOnAFreeNearbyLinkMaySendWholeFiles() {
        let size = TransferLink.minimumMeasuredSize
        let nearby = TransferLink(compressions: [.zstd])
        #expect(
            TransferStep.allCases.filter { nearby.allowsWholeFiles(in: $0, size: size) } == [.copyChanged, .replace]
        )
        #expect(!nearby.allowsWholeFiles(in: .copyChanged, size: size - 1))
        let others = [
            TransferLink(), TransferLink(compressions: [.zstd], isDistant: true),
            TransferLink(compressions: [.zstd], isMetered: true),
        ]
        for link in others { #expect(!link.allowsWholeFiles(in: .copyChanged, size: size)) }
    }
}
