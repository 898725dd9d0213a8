import StellarAPI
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
        #expect(parts.folder == folder && parts.name == name, "\(parts)")
    }

    /// The container's `tar` is untrusted, and can send any archive.
    @Test(arguments: [
        "echo new > dump; echo evil > .profile; tar -cf - dump .profile",
        "ln -s . dump; echo evil > .profile; tar -cf - dump dump/.profile",
        "echo new > dump; chmod 4755 dump; tar -cf - dump",
    ])
    func extractsOnlyTheRequestedName(pack: String) async throws {
        try await TemporaryDirectory.with { folder in
            let script = """
                cd \(folder); mkdir here there; echo mine > here/.profile
                (cd there; \(pack)) | sh -c \(Copy.unpackHere.shellQuoted) here dump
                cat here/.profile; LC_ALL=C ls -A here; [ ! -u here/dump ]
                """
            let output = try await ChildProcess.check("sh", ["-ec", script])
            #expect(output == "mine\n.profile\ndump\n")
        }
    }

    @Test func mergesIntoExistingDirectory() async throws {
        try await TemporaryDirectory.with { folder in
            let script = """
                cd \(folder); mkdir -p here/site there/site; touch here/site/old there/site/new
                tar -cf - -C there site | sh -c \(Copy.unpackHere.shellQuoted) here site; ls -A here/site
                """
            let output = try await ChildProcess.check("sh", ["-ec", script])
            #expect(output == "new\nold\n")
        }
    }

    @Test func shellQuotingEscapesQuotes() async throws {
        let name = "a'\u{301}; echo b '"
        try await expectEqual(ChildProcess.check("sh", ["-c", "printf %s \(name.shellQuoted)"]), name)
    }
}
