import FoundationEssentials
import StellarCore
import StellarTestKit
import StellarVolumeSync
import Testing

@testable import StellarRuntime

/// Merges a project's directory into a volume. In the scripts, `p` is the project's directory and `v` is the volume.
@Suite(.requires(.root))
struct SeedStoreTests {
    private struct Fixture {
        let directory: String
        var store: SeedStore { SeedStore(of: VolumeID(app: "a", name: "v"), in: VolumeFolders(directory: directory)) }

        @discardableResult
        func sh(_ script: String) async throws -> String {
            try await ChildProcess.check("sh", ["-ec", "cd \(directory); \(script)"])
        }

        /// The volume's files, as `PATH:CONTENT`.
        func files() async throws -> String { String(try await sh("cd v; echo $(grep -r . | sort)").dropLast()) }

        func deploy(overwrites: Bool = false, applies: Bool = true) throws -> (seed: String, conflicts: [String]) {
            let local = LocalSeed(path: "\(directory)/p")
            let manifest = try #require(SeedManifest(encoded: local.manifest.encoded))
            let plan = try store.plan(manifest, overwrites: overwrites)
            let missing = try store.missingFiles(of: manifest, plan).map { manifest.entries[$0] }
            let data = missing.compactMap { FileManager.default.contents(atPath: "\(directory)/p/\($0.displayPath)") }
            #expect(try store.writer(of: missing).write(Data(data.joined())))
            try store.add(manifest, plan)
            try store.prune(keeping: [])
            if applies { try store.apply(manifest.digest, .deploy, containers: []) }
            return (manifest.digest, plan.conflicts.map { String(decoding: $0.path, as: UTF8.self) })
        }
    }

    private func withVolume(_ body: (Fixture, _ firstSeed: String) async throws -> Void) async throws {
        try await TemporaryDirectory.with { directory in
            let fixture = Fixture(directory: directory)
            try await fixture.sh(
                "mkdir -p a.v/data p/d; ln -s a.v/data v; echo 1 >p/a; echo 1 >p/d/b; : >p/e; ln -s a p/l"
            )
            let first = try fixture.deploy()
            #expect(try fixture.store.isUnchanged())
            #expect(first.conflicts.isEmpty)
            try await body(fixture, first.seed)
        }
    }

    @Test(arguments: [".gitkeep", ".DS_Store"]) func aPlaceholderIsNotData(name: String) async throws {
        try await TemporaryDirectory.with { directory in
            try await Fixture(directory: directory).sh("echo 1 >\(name)")
            #expect(LocalSeed(path: directory).isEmpty)
            try await Fixture(directory: directory).sh("echo 1 >.env")
            #expect(!LocalSeed(path: directory).isEmpty)
        }
    }

    /// Each case is the edits, the conflict, and the files after keeping and after overwriting.
    @Test(
        arguments: [
            ["echo 2 >p/a; echo 3 >v/d/b; echo 4 >v/c", "", "a:2 c:4 d/b:3"],
            ["echo 2 >p/a; echo 2 >v/a", "", "a:2 d/b:1"],
            ["echo 2 >p/a; rm -r v/d", "", "a:2"],
            ["rm -r p/d p/a; echo 2 >p/d; mkdir p/a; echo 3 >p/a/x", "", "a/x:3 d:2"],
            ["echo 2 >p/d/c; rm -r v/d", "", "a:1 d/c:2"],
            ["chmod 600 p/a; echo 2 >v/a", "", "a:2 d/b:1"],
            ["echo 2 >p/a; echo 3 >v/a; echo 4 >p/c", "a", "a:3 c:4 d/b:1", "a:2 c:4 d/b:1"],
            ["echo 2 >p/c; echo 3 >v/c", "c", "a:1 c:3 d/b:1", "a:1 c:2 d/b:1"],
            ["echo 2 >p/a; rm v/a", "a", "d/b:1", "a:2 d/b:1"],
            ["rm p/a; echo 2 >v/upload", "a", "a:1 d/b:1 upload:2", "d/b:1 upload:2"],
        ],
        [false, true]
    )
    func merges(example: [String], overwrites: Bool) async throws {
        try await withVolume { volume, _ in
            try await volume.sh(example[0])
            try expectEqual(volume.deploy(overwrites: overwrites).conflicts.joined(), example[1])
            try await expectEqual(volume.files(), (overwrites ? example.last : example[2]))
            try expectEmpty(volume.deploy().conflicts)
        }
    }

    @Test func rollbackUndoesOnlyTheDeploy() async throws {
        try await withVolume { volume, first in
            let inode = try await volume.sh("stat -c %i v/a")
            try await volume.sh("echo 2 >p/a; echo own >v/a; rm -r p/d; echo 3 >p/new; echo 4 | tee v/upload p/upload")
            _ = try volume.deploy(overwrites: true)
            try await expectEqual(volume.files(), "a:2 new:3 upload:4")
            try volume.store.apply(first, containers: [])
            try await expectEqual(volume.files(), "a:own d/b:1 upload:4")
            try await expectEqual(volume.sh("stat -c %i v/a"), inode)
        }
    }

    @Test func undoRestoresAFileThatTheFailedVersionRewrote() async throws {
        try await withVolume { volume, first in
            try await volume.sh("echo broken >p/a")
            _ = try volume.deploy()
            try await volume.sh("echo rewritten >v/a; echo 2 >v/d/b")
            try volume.store.apply(first, .undo, containers: [])
            try await expectEqual(volume.files(), "a:1 d/b:2")
        }
    }

    @Test func aChangeAfterTheUploadFailsTheDeploy() async throws {
        try await withVolume { volume, first in
            try await volume.sh("echo 2 >p/a; echo 2 >p/d/b")
            let seed = try volume.deploy(applies: false).seed
            try await volume.sh("echo saved >v/d/b")
            #expect(throws: SpecError.self) { try volume.store.apply(seed, .deploy, containers: []) }
            try await expectEqual(volume.files(), "a:1 d/b:saved")
            #expect(volume.store.applied == first)
        }
    }

    @Test func keepsTheOwnersThatAContainerSet() async throws {
        try await withVolume { volume, _ in
            try await volume.sh("chown 33 v/a; chmod 640 v/a; echo 2 >p/a; install -o 999 -m 600 p/a p/c")
            _ = try volume.deploy()
            try await expectEqual(volume.sh("stat -c %u:%a v/a v/c"), "33:640\n999:600\n")
        }
    }

    @Test func followsNoLinksOfAContainer() async throws {
        try await withVolume { volume, _ in
            try await volume.sh("mv v/d host; ln -s $PWD/host v/d; ln -sf $PWD/host/b v/a; rm v/e; mkfifo v/e")
            let before = try await volume.sh("ls -ld host host/*; cat host/*")
            try await volume.sh("echo 2 | tee p/a p/d/b p/d/c p/e; chmod 777 p/d")
            try expectEqual(volume.deploy(overwrites: true).conflicts, ["a", "d/b", "d/c", "e"])
            try await expectEqual(volume.sh("ls -ld host host/*; cat host/*"), before)
        }
    }

    @Test(arguments: ["..", "/etc", "d/../..", "d//x", "d/.", "l/x", "missing/x", "d"])
    func refusesManifestsThatLeaveTheTree(path: String) {
        var link = SeedManifest.Entry(path: Array("l".utf8), kind: .link, mode: 0)
        link.content = Array("/".utf8)
        let entries = [link] + ["", "d", path].map { .init(path: Array($0.utf8), kind: .directory, mode: 0) }
        #expect(SeedManifest(encoded: SeedManifest(entries.dropLast()).encoded) != nil)
        #expect(SeedManifest(encoded: SeedManifest(entries).encoded) == nil)
    }
}
