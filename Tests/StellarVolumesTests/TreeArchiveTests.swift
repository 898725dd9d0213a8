import FoundationEssentials
import Glibc
import StellarCore
import StellarTestKit
import Testing

@testable import StellarTransfer

/// The archives of `sctl cp` for an image without tar.
struct TreeArchiveTests {
    private static let tree = """
        mkdir -p from/d/empty to out; cd from/d; head -c 700000 /dev/urandom >large; : >nothing; echo a >"$(printf %0200d 1)"
        echo b >'run me'; chmod 4750 'run me'; ln -s ../../out link; mkfifo pipe
        """
    private static let listing =
        "find . ! -type p -printf '%p %y %l\n' | sort; find . -type f -exec sha256sum {} + | sort"

    private func shell(_ script: String, in directory: String) async throws -> String {
        try await ChildProcess.check("sh", ["-ec", "cd \(directory); \(script)"])
    }

    private func pack(_ directory: String, for reader: TreePacker.Reader) throws -> [UInt8] {
        var packer = TreePacker(Array("d".utf8), in: try #require(OpenDirectory(Array(directory.utf8))), for: reader)
        var bytes: [UInt8] = []
        while let next = try packer.next() { bytes += next }
        return bytes
    }

    private func unpack(_ bytes: [UInt8], in directory: String, chunk: Int = 100_000) throws {
        let parent = try #require(OpenDirectory(Array(directory.utf8)))
        var unpacker = TreeUnpacker(as: Array("d".utf8), in: parent, owner: (geteuid(), getegid()))
        for start in stride(from: 0, to: bytes.count, by: chunk) {
            try unpacker.add(Data(bytes[start...].prefix(chunk)))
        }
        try unpacker.add(nil)
    }

    @Test(arguments: [0, 777, 1 << 20]) func aTreeArrivesWholeWithoutSpecialFiles(chunk: Int) async throws {
        try await TemporaryDirectory.with { top in
            _ = try await shell(Self.tree, in: top)
            if chunk == 0 {
                try TemporaryDirectory.write(pack("\(top)/from", for: .tar), to: "\(top)/archive")
                _ = try await shell("tar -xpf archive -C to", in: top)
            } else {
                try unpack(pack("\(top)/from", for: .unpacker), in: "\(top)/to", chunk: chunk)
            }
            let original = try await shell(Self.listing, in: "\(top)/from")
            try await expectEqual(shell(Self.listing, in: "\(top)/to"), original)
            try await expectEqual(shell("test ! -e d/pipe; stat -c %a 'd/run me'", in: "\(top)/to"), "750\n")
        }
    }

    @Test func aBrokenArchiveLeavesTheOldFileAndNoPartialOne() async throws {
        try await TemporaryDirectory.with { top in
            _ = try await shell(Self.tree + "; cd \(top); mkdir to/d; echo old >to/d/large", in: top)
            let half = Array(try pack("\(top)/from", for: .unpacker).prefix(400_000))
            #expect(throws: StellarError.self) { try unpack(half, in: "\(top)/to") }
            try await expectEqual(shell("cat d/large; find . -name '.stellar*'", in: "\(top)/to"), "old\n")
        }
    }

    @Test(arguments: ["../../out/a", "/a", "link/a", "link", "./../a"]) func nothingIsWrittenElsewhere(
        path: String
    ) async throws {
        try await TemporaryDirectory.with { top in
            _ = try await shell("mkdir -p to/d out; ln -s ../../out to/d/link", in: top)
            let entry = SeedManifest.Entry(path: Array(path.utf8), kind: .directory, mode: 0o700)
            #expect(throws: StellarError.self) {
                try unpack(TarFormat.headers(of: entry) + TarFormat.end, in: "\(top)/to")
            }
            try await expectEqual(shell("find out to | sort | xargs", in: top), "out to to/d to/d/link\n")
        }
    }
}
