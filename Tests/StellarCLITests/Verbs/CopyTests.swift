import StellarAPI
import StellarCore
import StellarPlatform
import StellarTestKit
import Testing

@testable import StellarCLI

struct CopyTests {
    @Test func parsesContainerPaths() {
        #expect(Copy.Place("shop.db:/data") == .there(name: "shop.db", path: "/data"))
        #expect(Copy.Place("shop:a:b") == .there(name: "shop", path: "a:b"))
        for text in ["/a:b", "./a:b", "../a:b", ":a", "file"] { #expect(Copy.Place(text) == .here(text)) }
    }

    @Test(arguments: [
        ("a/b/", "a", "b"), ("/a", "/", "a"), ("a", ".", "a"), ("/", "/", "."), ("a/..", "a/..", "."), (".", ".", "."),
        ("./-n", ".", "-n"),
    ])
    func splitsPathIntoDirectoryAndName(path: String, folder: String, name: String) {
        let parts = Copy.parts(of: path)
        #expect(parts.directory == folder && parts.name == name, "\(parts)")
    }

    /// The container's `tar` is untrusted, and can send any archive.
    @Test(arguments: [
        "echo new > dump; echo evil > .profile; tar -cf - dump .profile",
        "ln -s . dump; echo evil > .profile; tar -cf - dump dump/.profile",
        "echo new > dump; chmod 4755 dump; tar -cf - dump",
    ])
    func extractsOnlyTheRequestedName(pack: String) async throws {
        try await TemporaryDirectory.with { folder in
            try await shell("echo mine > .profile", in: folder)
            try await copy("dump", to: folder, from: pack)
            try await expectEqual(
                shell("cat .profile; LC_ALL=C ls -A; [ ! -u dump ]", in: folder),
                "mine\n.profile\ndump\n"
            )
        }
    }

    @Test(arguments: [".", "site"]) func mergesIntoExistingDirectory(name: String) async throws {
        try await TemporaryDirectory.with { folder in
            try await shell("mkdir site; touch site/old", in: folder)
            try await copy(name, to: folder, from: "mkdir site; touch site/new; mkfifo site/pipe; tar -cf - site")
            try await expectEqual(shell("ls -A; ls -A site", in: folder), "site\nnew\nold\n")
        }
    }

    @Test func secondCopyDoesNotFollowALinkOfTheFirst() async throws {
        try await TemporaryDirectory.with { folder in
            try await shell("mkdir private; echo mine > private/key", in: folder)
            let links = "ln -s \(folder)/private cache; ln -s \(folder)/private/key key; tar -cf - ."
            let planted = "mkdir cache; touch cache/planted; tar -cf - cache/planted"
            try await copy(".", to: "\(folder)/copy", from: links)
            try await copy(".", to: "\(folder)/copy", from: "echo new > key; tar -cf - key")
            for (name, target, pack) in [(".", "copy", planted), ("cache", "copy", planted), ("cache", "new", links)] {
                let result: Void? = try? await copy(name, to: "\(folder)/\(target)", from: pack)
                #expect(result == nil)
            }
            try await expectEqual(shell("ls -A private; cat private/key copy/key", in: folder), "key\nmine\nnew\n")
        }
    }

    @Test(arguments: [("600", "644", "600"), ("644", "600", "600"), ("600", "755", "700")])
    func replacedFileStaysPrivate(old: String, source: String, expected: String) async throws {
        try await TemporaryDirectory.with { folder in
            try await shell("touch a; chmod \(old) a", in: folder)
            try await copy("a", to: "\(folder)/a", from: "echo new > a; chmod \(source) a; tar -cf - a")
            try await expectEqual(shell("cat a; find a -perm \(expected)", in: folder), "new\na\n")
        }
    }

    @Test func pipesAndLinksAreNotReplaced() async throws {
        try await TemporaryDirectory.with { folder in
            try await shell("mkfifo pipe; touch file; ln -s file link", in: folder)
            for name in ["pipe", "link"] { try? await copy("a", to: "\(folder)/\(name)", from: "touch a; tar -cf - a") }
            try await shell("test -p pipe; test -L link", in: folder)
        }
    }

    @discardableResult private func shell(_ script: String, in directory: String) async throws -> String {
        try await ChildProcess.check("sh", ["-ec", "cd $0; \(script)", directory])
    }

    /// - Parameter pack: A script that prints the container's archive.
    private func copy(_ name: String, to target: String, from pack: String) async throws {
        try await TemporaryDirectory.with { container in
            try await shell("mkdir files; (cd files; \(pack)) > archive", in: container)
            let codes = try await Copy.receive(name, at: target) {
                _ = try FileBytes.write(FileBytes.read("\(container)/archive", limit: 1 << 20), to: $0)
                return 0
            }
            #expect(codes.local == 0)
        }
    }

    @Test func shellQuotingEscapesQuotes() async throws {
        let name = "a'\u{301}; echo b '"
        try await expectEqual(ChildProcess.check("sh", ["-c", "printf %s \(name.shellQuoted)"]), name)
    }
}
