import StellarCore
import StellarTestKit
import Testing

@testable import StellarVolumes

@Suite(.requires(.root))
struct HostTreeTests {
    @discardableResult
    private func shell(_ script: String, in directory: String) async throws -> String {
        try await ChildProcess.check("sh", ["-ec", "cd \(directory); \(script)"])
    }

    @Test func followsOnlyLinksThatNobodyElseCanChange() async throws {
        try await TemporaryDirectory.with { root in
            try await shell(
                "mkdir disk app; ln -s app/../disk safe; ln -s ../disk app/planted; ln -s disk own; chown -h 999 own; ln -s loop loop",
                in: root
            )
            try expectEqual(HostTree("\(root)/safe/new", distrusting: ["\(root)/app"]).path, "\(root)/disk/new")
            for path in ["app/planted", "app/planted/new", "own", "loop"] {
                #expect(throws: StellarError.self) { try HostTree("\(root)/\(path)", distrusting: ["\(root)/app"]) }
            }
        }
    }

    @Test func onlyFilesCountAsData() async throws {
        try await TemporaryDirectory.with { root in
            try await shell(
                """
                mkdir -p bare/lost+found broken/.stellar-partial deep/a/b linked shared/inner
                touch empty broken/.stellar-partial/x deep/a/b/x shared/inner/x; echo x > file; ln -s /nowhere linked/x
                """,
                in: root
            )
            let paths = ["missing", "bare", "broken", "empty", "shared", "deep", "linked", "file"]
            let filled = try paths.filter {
                try HostTree("\(root)/\($0)", distrusting: []).hasData(awaiting: nil, besides: ["inner"])
            }
            #expect(filled == ["deep", "linked", "file"])
        }
    }

    @Test(arguments: [false, true])
    func fillsWithOwnersModesAndLinksButNoDevices(isOnAnotherDisk: Bool) async throws {
        try await TemporaryDirectory.with { root in
            try await shell(
                """
                mkdir -p host outside download/data/sub download/data/inner; \(isOnAnotherDisk ? "mount -t tmpfs none host" : ":")
                mkdir -p host/app/sub host/app/inner; echo newer > host/app/inner/row; ln -s ../../outside host/app/.stellar-partial
                touch outside/kept; cd download/data; echo row > sub/row; ln sub/row twin; ln -s \(root)/outside link
                echo older > inner/row; echo one > ../file; touch later; mknod null c 1 3; chown 7:8 . sub/row; chmod 750 .; chmod 604 sub/row
                """,
                in: root
            )
            let results = Result {
                [
                    try HostTree("\(root)/host/app", distrusting: [])
                        .fill(from: "\(root)/download", of: "1f", at: "data", besides: ["inner"], without: ["later"]),
                    try HostTree("\(root)/host/new/file", distrusting: []).fill(
                        from: "\(root)/download",
                        of: "1f",
                        at: "file"
                    ),
                    try HostTree("\(root)/host/other", distrusting: []).fill(
                        from: root,
                        of: "1f",
                        at: "host/app/link/kept"
                    ),
                ]
            }
            let found = try await shell(
                """
                (cd host/app; ls -A; stat -c '%u:%g %a' . sub/row; stat -c %h twin; cat twin inner/row ../new/file; ls link/) || :
                \(isOnAnotherDisk ? "umount host" : ":")
                """,
                in: root
            )
            try expectEqual(results.get(), [true, true, false])
            #expect(found == "inner\nlink\nsub\ntwin\n7:8 750\n7:8 604\n2\nrow\nnewer\none\nkept\n")
        }
    }

    @Test func anInterruptedFillIsFinished() async throws {
        try await TemporaryDirectory.with { root in
            try await shell(
                "mkdir -p app/.stellar-ready-1f download/data; touch app/moved app/.stellar-ready-1f/rest",
                in: root
            )
            let tree = try HostTree("\(root)/app", distrusting: [])
            try expectEqual(tree.hasData(awaiting: "2e"), true)
            try expectEqual(tree.hasData(awaiting: "1f"), false)
            try expectEqual(tree.fill(from: "\(root)/download", of: "1f", at: "data"), true)
            try await expectEqual(shell("ls -A app", in: root), "moved\nrest\n")
        }
    }
}
