import StellarAPI
import StellarCore
import StellarTestKit
import Testing

@testable import StellarCLI
@testable import StellarCompose

@Suite struct FileUploadsTests {
    /// Runs `script` in a new project directory, and resolves an app that has these sources.
    private func uploads(
        of sources: [String],
        after script: String,
        keepsLinks: Bool = false
    ) async throws -> (FileUploads, [ServiceFile]) {
        try await TemporaryDirectory.with { directory in
            try await ChildProcess.check(
                "sh",
                ["-ec", "umask 022; mkdir \(directory)/p; cd \(directory)/p; \(script)"]
            )
            let files = sources.enumerated().map { "\"\($1):/f\($0)\"" }.joined(separator: ",")
            let text = #"{"name": "a", "services": [{"name": "b", "image": "c", "files": [\#(files)]}]}"#
            var document = try AppFile.document(Array(text.utf8))
            let uploads = FileUploads(
                resolving: &document,
                in: "\(directory)/p",
                reader: ProjectReader(allowing: ["\(directory)/p"]),
                keepsLinks: keepsLinks
            )
            return (uploads, try AppSpec(document).app.services[0].files)
        }
    }

    @Test func aDirectoryKeepsItsModesAndEmptyDirectories() async throws {
        let (result, files) = try await uploads(
            of: ["./d", "same"],
            after: "mkdir -p d/empty; printf a > run; chmod 4750 run; ln -s ../run d/link; ln -s d same"
        )
        let tree = FileTree.directory(
            mode: 0o755,
            entries: [
                FileTree.Entry(name: "empty", tree: .directory(mode: 0o755, entries: [])),
                FileTree.Entry(name: "link", tree: .file(mode: 0o750, bytes: [97])),
            ]
        )
        #expect(result.errors.isEmpty)
        #expect(result.uploads.map { Array($0) } == [tree.encoded])
        let digest = FileTree.digest(of: tree.encoded)
        #expect(files.map(\.digest) == [digest, digest])
    }

    @Test func aMountKeepsItsLinksWhereverTheyLead() async throws {
        let script = "mkdir d; ln -s /etc/passwd d/a; ln -s ../missing d/b; ln -s . d/c; ln -s d same"
        let (result, _) = try await uploads(of: ["same"], after: script, keepsLinks: true)
        let links = zip(["a", "b", "c"], ["/etc/passwd", "../missing", "."]).map {
            FileTree.Entry(name: $0, tree: .link(target: $1))
        }
        #expect(result.uploads.map { FileTree(encoded: Array($0)) } == [.directory(mode: 0o755, entries: links)])
        #expect(FileTree(encoded: FileTree.link(target: "/etc").encoded) == nil)
    }

    /// Under WSL, every file of a checkout has the mode 0777.
    @Test func aCheckoutWithoutModesGetsThoseOfGit() async throws {
        let script = "mkdir d; touch d/plain d/script; chmod +x d/script; git init -q; git add ."
        let (linux, _) = try await uploads(of: ["d", "d/plain"], after: script)
        let (wsl, _) = try await uploads(
            of: ["d", "d/plain"],
            after: script + "; git config core.fileMode false; chmod -R 777 d"
        )
        #expect(wsl.uploads.count == 2 && Set(wsl.uploads) == Set(linux.uploads))
    }

    @Test(arguments: [
        ("d", "ln -s /etc/passwd d", "--allow 'path=/etc/passwd'"),
        ("d/passwd", "ln -s /etc d", "--allow 'path=/etc/passwd'"),
        ("d", "mkdir d; touch ../key; ln -s ../../key d/k", "d/k: it is outside the project"),
        ("../d", "mkdir ../d; ln -s /etc/passwd ../d/k", "../d: it is outside the project"),
        ("d", "mkdir d; ln -s . d/loop", "form a loop"),
        ("d", "true", "cannot read d: No such file"),
        ("d", "mkfifo d", "not a regular file"),
        ("d", "truncate -s 100G d", "more than 1 MB, the limit for deployed files; put the files into the image"),
        ("d", "mkdir d; cd d; touch $(seq 1001)", "more than 1000 entries"),
    ])
    func badSourcesAreErrors(source: String, script: String, message: String) async throws {
        let (result, _) = try await uploads(of: [source], after: script)
        #expect(result.uploads.isEmpty && result.errors.count == 1)
        #expect(result.errors.first?.message.contains(message) == true, "\(result.errors)")
    }

    @Test func enforcesTotalSizeLimitPerApp() async throws {
        let script = "for n in 1 2 3 4 5; do truncate -s 90000$n $n; done"
        let (result, _) = try await uploads(of: ["1", "2", "3", "4", "5"], after: script)
        #expect(result.errors.count == 1 && result.errors.first?.message.contains("more than 4 MB") == true)
    }
}
