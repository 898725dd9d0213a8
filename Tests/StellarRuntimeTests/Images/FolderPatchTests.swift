import FoundationEssentials
import Glibc
import SeededRandom
import StellarTestKit
import StellarTransfer
import Testing

@testable import StellarRuntime

/// A mounted directory's layer is built from its changes, and unpacked with links to its previous version.
struct FolderPatchTests {
    private typealias Entry = SeedManifest.Entry

    /// The layer as a whole push sends it.
    private static func wholeLayer(of path: String) -> Data {
        var layer = Data()
        for entry in LocalSeed(path: path).manifest.entries {
            layer += TarFormat.headers(of: entry)
            guard entry.kind == .file else { continue }
            layer += FileManager.default.contents(atPath: "\(path)/\(entry.displayPath)") ?? Data()
            layer += TarFormat.padding(after: Int(entry.size))
        }
        layer += TarFormat.end
        return layer
    }

    private static func patch(for path: String, over listing: [UInt8]) -> (patch: FolderPatch, bytes: Data) {
        let patch = FolderPatch(for: LocalSeed(path: path).manifest, over: listing)
        var bytes = Data()
        patch.write(
            to: { bytes += $0 },
            copyContent: { bytes += FileManager.default.contents(atPath: "\(path)/\($0.displayPath)") ?? Data() }
        )
        return (patch, bytes)
    }

    @discardableResult
    private static func sh(_ script: String, in directory: String) async throws -> String {
        try await ChildProcess.check("sh", ["-ec", "cd \(directory); \(script)"])
    }

    /// A shell command that changes one of a few paths, so that edits often meet.
    private static func edit(using random: inout SplitMix64) -> String {
        let names = ["a", "a-b", "b", "é", String(repeating: "long", count: 30)]
        func pick<Value>(_ values: [Value]) -> Value { values[Int.random(in: values.indices, using: &random)] }
        func path() -> String { (0..<pick([1, 2, 2, 3])).map { _ in pick(names) }.joined(separator: "/") }
        let (one, other) = (path(), path())
        let fresh = "rm -rf \(one) && mkdir -p $(dirname \(one))"
        let command = pick([
            "\(fresh) && seq \(pick([0, 1, 155, 156, 900])) >\(one)",
            "\(fresh) && head -c \(pick([511, 512, 513])) /dev/zero >\(one)",
            "\(fresh) && mkdir \(one)",
            "\(fresh) && ln -s missing/\(other) \(one)",
            "rm -rf \(one)",
            "mv \(one) \(other)",
            "cp -a \(one) \(other)",
            "chmod \(pick(["700", "755", "775"])) \(one)",
            "touch -c -d @\(pick([1, 1_000_000_000])) \(one)",
            "test -f \(one) && touch -r \(one) ../time && sed -i y/12/21/ \(one) && touch -r ../time \(one)",
        ])
        return "(\(command)) 2>/dev/null || true"
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func randomEditsGiveTheSameLayerAndFilesAsAWholePush(seed: UInt64) async throws {
        try await TemporaryDirectory.with { directory in
            var random = SplitMix64(seed: seed)
            let project = "\(directory)/project"
            try await Self.sh("mkdir project empty", in: directory)
            var archive = Self.wholeLayer(of: project)
            var tree = FolderTree(layer: try #require(FolderLayer(archive: archive)), directory: "\(directory)/empty")
            for round in 0..<15 {
                let edits = (0..<6).map { _ in Self.edit(using: &random) }.joined(separator: "; ")
                try await Self.sh("mkdir ../ours\(round) ../tar\(round); \(edits)", in: project)
                let base = try #require(FolderBase(archive: archive))
                let (patch, bytes) = Self.patch(for: project, over: base.listing)
                archive = Data(try #require(base.applying(bytes, expecting: patch.digest)).joined())
                expectEqual(archive, Self.wholeLayer(of: project), "\(edits)")

                let layer = try #require(FolderLayer(archive: archive))
                let next = FolderTree(layer: layer, directory: "\(directory)/ours\(round)")
                try next.unpack(linkingTo: tree)
                tree = next
                try archive.write(to: URL(filePath: "\(directory)/layer.tar"))
                let comparison = """
                    tar -xpf layer.tar --delay-directory-restore -C tar\(round) 2>/dev/null
                    for side in ours tar; do
                        find $side\(round)/content -printf '%P %y %m %U %G %T@ %l\\n' | sort >$side.list
                    done
                    diff ours.list tar.list; diff -r --no-dereference project ours\(round)/content
                    """
                try await Self.sh(comparison, in: directory)
            }
        }
    }

    @Test(arguments: [
        ("echo new >big/7", 4, 1, 199), ("rm big/7", 0, 0, 199), ("chmod 600 big/7", 0, 1, 199),
        ("mv big/7 moved", 0, 1, 199), ("mv big moved", 0, 201, 0), ("touch big/*", 0, 200, 0),
    ])
    func costFollowsTheChange(edit: String, newBytes: Int, headers: Int, linked: Int) async throws {
        try await TemporaryDirectory.with { directory in
            let project = "\(directory)/project"
            try await Self.sh(
                """
                mkdir -p project/big old new; cd project
                for n in $(seq 200); do printf %2000s $n >big/$n; done; touch -d @1 big/*
                """,
                in: directory
            )
            let archive = Self.wholeLayer(of: project)
            try archive.write(to: URL(filePath: "\(directory)/layer.tar"))
            try await Self.sh("tar -xpf ../layer.tar -C ../old; \(edit)", in: project)
            let (patch, bytes) = Self.patch(for: project, over: try #require(FolderBase(archive: archive)).listing)
            expectEqual(Int(patch.contentSize), newBytes)
            #expect(bytes.count < (headers + 2) * 520)

            let old = FolderTree(layer: try #require(FolderLayer(archive: archive)), directory: "\(directory)/old")
            let layer = try #require(FolderLayer(archive: Self.wholeLayer(of: project)))
            try FolderTree(layer: layer, directory: "\(directory)/new").unpack(linkingTo: old)
            try await expectEqual(Self.sh("find new -type f -links 2 | wc -l", in: directory), "\(linked)\n")
        }
    }

    @Test func aFalseMatchOrADamagedPatchIsRefused() async throws {
        try await TemporaryDirectory.with { directory in
            try await Self.sh("echo one >a; echo two >b", in: directory)
            let base = try #require(FolderBase(archive: Self.wholeLayer(of: directory)))
            try await Self.sh("echo six >a", in: directory)
            let other = try #require(FolderBase(archive: Self.wholeLayer(of: directory)))
            let misled = Self.patch(for: directory, over: other.listing)
            #expect(base.applying(misled.bytes, expecting: misled.patch.digest) == nil)

            let (patch, bytes) = Self.patch(for: directory, over: base.listing)
            #expect(base.applying(bytes, expecting: patch.digest) != nil)
            for length in stride(from: 0, to: bytes.count, by: 7) {
                #expect(base.applying(bytes.prefix(length), expecting: patch.digest) == nil)
            }
            #expect(base.applying(bytes + bytes, expecting: patch.digest) == nil)
        }
    }

    @Test func unchangedMembersStayOnePieceOfTheBase() async throws {
        try await TemporaryDirectory.with { directory in
            try await Self.sh("for n in $(seq 100 199); do echo $n >$n; done", in: directory)
            // The archive need not start at index 0.
            let base = try #require(FolderBase(archive: (Data([0]) + Self.wholeLayer(of: directory)).dropFirst()))
            try await Self.sh("echo new >150", in: directory)
            let (patch, bytes) = Self.patch(for: directory, over: base.listing)
            let pieces = try #require(base.applying(bytes, expecting: patch.digest))
            // The members before the file, its headers, its content, the members after it, and the end.
            expectEqual(pieces.count, 5)
            expectEqual(Data(pieces.joined()), Self.wholeLayer(of: directory))
            // Empty runs would let a patch have any number of pieces.
            #expect(base.applying(Data(count: 9) + bytes, expecting: patch.digest) == nil)
        }
    }

    @Test func anArchiveThatIsNotOneTreeIsLeftToContainerd() {
        func archive(_ paths: [(String, SeedManifest.Kind)]) -> Data {
            let entries = ([("", .directory)] + paths).map { path, kind in
                var entry = Entry(path: Array(path.utf8), kind: kind, mode: 0o755)
                if kind == .link { entry.content = Array("elsewhere".utf8) }
                return entry
            }
            return Data(entries.flatMap { TarFormat.headers(of: $0) } + TarFormat.end)
        }
        let good = archive([("a", .directory), ("a/b", .file)])
        #expect(FolderLayer(archive: good)?.members.count == 3)
        let others: [[(String, SeedManifest.Kind)]] = [
            [("a", .link), ("a/b", .file)], [("a", .link), ("a", .file)], [("..", .directory)], [("a/b", .file)],
            [("/a", .file)], [(".wh.a", .file)], [("b", .file), ("a", .file)],
        ]
        for paths in others { #expect(FolderLayer(archive: archive(paths)) == nil, "\(paths)") }
        var hardLink = good
        hardLink[2 * 512 + 156] = UInt8(ascii: "1")
        #expect(FolderLayer(archive: hardLink) == nil)
        #expect(FolderLayer(archive: good + good) == nil)
        #expect(FolderLayer(archive: good.dropLast()) == nil)
    }
}
