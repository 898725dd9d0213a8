import FoundationEssentials
import StellarCore
import StellarTestKit
import StellarTransfer
import Testing

@testable import StellarRuntime
@testable import StellarVolumes

/// Merges a project's directory into a volume. In the scripts, `p` is the project's directory and `v` is the volume.
/// Git ignores the names that start with `local`.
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

        func selection(_ untracked: UntrackedFiles? = nil) throws -> SeedSelection {
            let base = try store.base(deployed: "")
            let git = try GitListing(path: "\(directory)/p", isFile: false, project: directory)
            return SeedSelection(
                LocalSeed(path: "\(directory)/p"),
                git: git,
                base: base,
                choice: untracked ?? base.untracked
            )
        }

        func deploy(
            overwrites: Bool = false,
            applies: Bool = true,
            untracked: UntrackedFiles? = nil,
            commits: Bool = true
        ) async throws -> (seed: String, conflicts: [String]) {
            if commits { try await sh("git add --all p") }
            let untracked = try untracked ?? store.base(deployed: "").untracked
            let encoded = try selection(untracked).manifest.encoded
            let manifest = try #require(SeedManifest(encoded: encoded))
            let plan = try store.plan(manifest, overwrites: overwrites, untracked: untracked)
            let missing = try store.missingFiles(of: manifest, plan).map { manifest.entries[$0] }
            let data = missing.compactMap { FileManager.default.contents(atPath: "\(directory)/p/\($0.displayPath)") }
            #expect(try store.writer(of: missing).write(Data(data.joined())))
            try store.add(manifest, plan, untracked: untracked)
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
            try await fixture.sh("git init -q; echo 'local*' >.gitignore")
            let first = try await fixture.deploy()
            #expect(try fixture.store.isUnchanged())
            #expect(first.conflicts.isEmpty)
            try await body(fixture, first.seed)
        }
    }

    @Test func releasingAFinishedWriterDoesNotDisturbTheNext() async throws {
        try await withVolume { volume, _ in
            try await volume.sh("printf first >p/x; printf second >p/y; git add p")
            let manifest = try #require(SeedManifest(encoded: try volume.selection().manifest.encoded))
            func writer(of name: String) -> SeedWriter {
                volume.store.writer(of: manifest.entries.filter { $0.displayPath == name })
            }
            var first: SeedWriter? = writer(of: "x")
            try expectEqual(first?.write(Data("first".utf8)), true)
            let second = writer(of: "y")
            try expectEqual(second.write(Data("sec".utf8)), false)
            withExtendedLifetime(first) {}
            first = nil
            try expectEqual(second.write(Data("ond".utf8)), true)
            let plan = try volume.store.plan(manifest, overwrites: false, untracked: nil)
            try expectEmpty(volume.store.missingFiles(of: manifest, plan))
        }
    }

    @Test(arguments: [".gitkeep", ".DS_Store"]) func aPlaceholderIsNotData(name: String) async throws {
        try await TemporaryDirectory.with { directory in
            var paths: [String] {
                SeedSelection(LocalSeed(path: directory), git: nil, base: SeedBase(), choice: nil).manifest.entries.map(
                    \.displayPath
                )
            }
            try await Fixture(directory: directory).sh("echo 1 >\(name)")
            #expect(paths == [""])
            try await Fixture(directory: directory).sh("echo 1 >.env")
            #expect(paths.contains(".env"))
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
            ["rm p/a; echo 2 >v/cache", "", "cache:2 d/b:1"],
            ["rm p/a; echo 2 >v/a", "a", "a:2 d/b:1", "d/b:1"],
        ],
        [false, true]
    )
    func merges(example: [String], overwrites: Bool) async throws {
        try await withVolume { volume, _ in
            try await volume.sh(example[0])
            try await expectEqual(volume.deploy(overwrites: overwrites).conflicts.joined(), example[1])
            try await expectEqual(volume.files(), (overwrites ? example.last : example[2]))
            try await expectEmpty(volume.deploy().conflicts)
        }
    }

    /// Each case is the edits, the choice, and the files that are held back.
    @Test(
        arguments: [
            ("echo 2 | tee p/new p/local", nil, ["local"]),
            ("echo 2 | tee p/new p/local v/upload", nil, ["local", "new"]),
            ("echo 2 | tee p/a p/new p/local", .never, ["local", "new"]),
            ("echo 2 | tee p/new p/local v/upload", .always, []),
            ("rm -r .git; echo 2 | tee p/a p/local", nil, []),
            ("rm -r .git; echo 2 | tee p/a v/upload", nil, ["a"]),
        ] as [(String, UntrackedFiles?, [String])]
    )
    func gitTellsSourceFromData(edits: String, choice: UntrackedFiles?, skipped: [String]) async throws {
        try await withVolume { volume, _ in
            try await volume.sh(edits)
            try expectEqual(volume.selection(choice).skipped.map(\.displayPath), skipped)
        }
    }

    @Test(arguments: UntrackedFiles.allCases) func aFreshCheckoutHasTheSameSeed(choice: UntrackedFiles) async throws {
        try await withVolume { volume, _ in
            try await volume.sh("mkdir -p p/local/empty; echo 2 | tee p/local/x p/d/local")
            let seed = try await volume.deploy(untracked: choice).seed
            try await expectEqual(volume.files(), choice == .never ? "a:1 d/b:1" : "a:1 d/b:1 d/local:2 local/x:2")
            try await volume.sh("git clean -qdfx p; chmod -R g+w p")
            try await expectEqual(volume.deploy().seed, seed)
        }
    }

    @Test(arguments: [UntrackedFiles.once, .always]) func theChoiceIsRemembered(choice: UntrackedFiles) async throws {
        try await withVolume { volume, first in
            try await volume.sh("mkdir p/local; echo 2 >p/local/x")
            _ = try await volume.deploy(untracked: choice)
            try volume.store.apply(first, .undo, containers: [])
            try expectEqual(volume.store.base(deployed: first).untracked, choice == .once ? nil : choice)
            try await expectEqual(volume.files().contains("local"), choice == .once)
            _ = try await volume.deploy(untracked: choice)
            try await volume.sh("mv p/local/x p/local/y")
            try await expectEmpty(volume.deploy().conflicts)
            try await expectEqual(volume.files(), "a:1 d/b:1 local/\(choice == .once ? "x" : "y"):2")
        }
    }

    @Test(arguments: [
        "git update-index --skip-worktree p/d/b; rm p/d/b",
        "git rm -qf p/d/b; mkdir p/d; git update-index --add --cacheinfo 160000,$(git hash-object p/a),p/d",
    ])
    func aPartialCheckoutDeletesNothing(edits: String) async throws {
        try await withVolume { volume, first in
            try await volume.sh(edits)
            for choice in [nil, UntrackedFiles.once] {
                try expectEqual(volume.selection(choice).manifest.digest, first)
            }
        }
    }

    @Test func deletingAnUntrackedFileIsAConflict() async throws {
        try await withVolume { volume, _ in
            try await volume.sh("echo 2 | tee p/x p/y")
            _ = try await volume.deploy(commits: false)
            try await volume.sh("rm p/x")
            try await expectEqual(volume.deploy(commits: false).conflicts, ["x"])
        }
    }

    @Test(
        arguments: [
            ("echo 2 >>p/db", []), ("echo 2 >>p/db; : >v/log", ["db"]), ("rm p/db; : >v/log", ["db"]),
            ("cp p/db p/db-wal", ["db-wal"]), ("cp p/db p/logo; : >v/log", []),
        ] as [(String, [String])]
    )
    func trackedDatabasesNeedConsent(edits: String, conflicts: [String]) async throws {
        try await withVolume { volume, _ in
            try await volume.sh("head -c 9 /dev/zero >p/db")
            _ = try await volume.deploy()
            let before = try await volume.sh("\(edits); cksum v/db*")
            try await expectEqual(volume.deploy().conflicts, conflicts)
            if !conflicts.isEmpty { try await expectEqual(volume.sh("cksum v/db*"), before) }
        }
    }

    @Test(arguments: [false, true]) func anOverwrittenFileCanBeRecovered(isRewritten: Bool) async throws {
        try await withVolume { volume, first in
            try await volume.sh("echo orders >v/d/c; echo test >p/d/c")
            _ = try await volume.deploy(overwrites: true)
            try volume.store.prune(keeping: [first])
            if isRewritten { try await volume.sh("echo later >v/d/c") }
            try volume.store.apply(first, isRewritten ? .undo : .keep, containers: [])
            try await expectEqual(volume.files(), "a:1 d/b:1 d/c:orders")
            try await expectEqual(volume.sh("sort a.v/replaced/*/d/c"), isRewritten ? "later\norders\n" : "orders\n")
            try expectEmpty(volume.store.expiredReplacements())
        }
    }

    @Test func gitRunsNoProgramOfTheRepository() async throws {
        try await withVolume { volume, _ in
            try await volume.sh("git config core.fsmonitor \"touch $PWD/ran #\"")
            _ = try volume.selection()
            try await volume.sh("test ! -e ran; git status; test -e ran")
        }
    }

    @Test func rollbackUndoesOnlyTheDeploy() async throws {
        try await withVolume { volume, first in
            let inode = try await volume.sh("stat -c %i v/a")
            try await volume.sh("echo 2 >p/a; echo own >v/a; rm -r p/d; echo 3 >p/new; echo 4 | tee v/upload p/upload")
            _ = try await volume.deploy(overwrites: true)
            try await expectEqual(volume.files(), "a:2 new:3 upload:4")
            try volume.store.apply(first, containers: [])
            try await expectEqual(volume.files(), "a:own d/b:1 upload:4")
            try await expectEqual(volume.sh("stat -c %i v/a"), inode)
        }
    }

    @Test func undoRestoresAFileThatTheFailedVersionRewrote() async throws {
        try await withVolume { volume, first in
            try await volume.sh("echo broken >p/a")
            _ = try await volume.deploy()
            try await volume.sh("echo rewritten >v/a; echo 2 >v/d/b")
            try volume.store.apply(first, .undo, containers: [])
            try await expectEqual(volume.files(), "a:1 d/b:2")
        }
    }

    @Test func aChangeAfterTheUploadFailsTheDeploy() async throws {
        try await withVolume { volume, first in
            try await volume.sh("echo 2 >p/a; echo 2 >p/d/b")
            let seed = try await volume.deploy(applies: false).seed
            try await volume.sh("echo saved >v/d/b")
            #expect(throws: StellarError.self) { try volume.store.apply(seed, .deploy, containers: []) }
            try await expectEqual(volume.files(), "a:1 d/b:saved")
            #expect(volume.store.applied == first)
        }
    }

    @Test func keepsTheOwnersThatAContainerSet() async throws {
        try await withVolume { volume, _ in
            try await volume.sh("chown 33 v/a; chmod 640 v/a; echo 2 >p/a; install -o 999 -m 600 p/a p/c")
            _ = try await volume.deploy()
            try await expectEqual(volume.sh("stat -c %u:%a v/a v/c"), "33:640\n999:600\n")
        }
    }

    @Test func followsNoLinksOfAContainer() async throws {
        try await withVolume { volume, _ in
            try await volume.sh("mv v/d host; ln -s $PWD/host v/d; ln -sf $PWD/host/b v/a; rm v/e; mkfifo v/e")
            let before = try await volume.sh("ls -ld host host/*; cat host/*")
            try await volume.sh("echo 2 | tee p/a p/d/b p/d/c p/e; chmod 777 p/d")
            try await expectEqual(volume.deploy(overwrites: true).conflicts, ["a", "d/b", "d/c", "e"])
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
