import StellarTestKit
import Testing

@testable import StellarCore

@Suite struct FileTests {
    private static let digest = "sha256:" + String(repeating: "a", count: 64)

    @Test func allFileFormsRoundTrip() throws {
        let service = try AppFileTests.service(
            """
            "files": ["./a:/a:ro", {"digest": "\(Self.digest)", "destination": "/b"},
                      {"content": "", "destination": "/c", "mode": "0440", "uid": 33, "gid": 34}]
            """
        )
        #expect(service.files.map(\.content) == [.source("./a"), .digest(Self.digest), .text("")])
        #expect(service.files.map(\.readOnly) == [true, false, false])
        #expect(service.files[2].mode == 0o440 && service.files[2].uid == 33 && service.files[2].gid == 34)
        let app = App(name: "a", services: [service])
        try expectEqual(AppFile.parse(AppFile.encode(app)), app)
    }

    @Test(arguments: [
        (#""./a""#, "expected a file such as"),
        (#""./a:/a:z""#, "expected a file such as"),
        (#""./a:/""#, "root file system"),
        (#""./a:/data/""#, "already the destination"),
        (#"{"destination": "/a"}"#, "exactly one of"),
        (#"{"source": "a", "content": "a", "destination": "/a"}"#, "exactly one of"),
        (#"{"digest": "sha256:../../a", "destination": "/a"}"#, "64 hexadecimal digits"),
        (#"{"content": "a", "destination": "/a", "mode": "4755"}"#, "invalid file mode"),
        (#"{"content": "a", "destination": "/a", "mode": 440}"#, "write it in quotes"),
    ])
    func mistakesAreReported(entry: String, message: String) {
        let errors = #expect(throws: AppFileErrors.self) {
            try AppFileTests.service(#""volumes": ["data:/data"], "files": [\#(entry)]"#)
        }
        #expect(errors?.errors.count == 1 && errors?.description.contains(message) == true)
    }

    @Test func filesNeedNoPrivilegesAndHideTheirContent() {
        let plain = Service(name: "web", image: "nginx")
        var service = plain
        service.files = [ServiceFile(.text("password"), destination: "/etc/x")]
        #expect(service.privileges(allowedMounts: []).isEmpty && !service.hasDataOnNodes && service.canOverlap)
        #expect(service.redacted == plain)
        #expect(service.fieldChanges(since: plain) == [FieldChange(field: "files[/etc/x]", new: FieldChange.mask)])
        service.files[0].destination = "/dev/null"
        #expect(!service.privileges(allowedMounts: []).isEmpty)
    }

    @Test func rejectsMaliciousFileTrees() {
        let file = FileTree.file(mode: 0o755, bytes: [0, 1])
        func directory(_ names: [String], of tree: FileTree = file) -> FileTree {
            .directory(mode: 0o700, entries: names.map { FileTree.Entry(name: $0, tree: tree) })
        }
        func nested(_ depth: Int) -> FileTree { depth == 0 ? file : directory(["a"], of: nested(depth - 1)) }
        for tree in [file, directory([]), directory(["...", "a", "é"]), nested(FileTree.maximumDepth)] {
            #expect(FileTree(encoded: tree.encoded) == tree)
            #expect(FileTree(encoded: tree.encoded + [0]) == nil && FileTree(encoded: tree.encoded.dropLast()) == nil)
        }
        let badNames = [[""], ["."], [".."], ["a/b"], ["a/\u{301}"], ["a\0"], ["a", "a"], (0...1000).map { "\($0)" }]
        let hostile =
            badNames.map { directory($0) } + [
                nested(FileTree.maximumDepth + 1), .file(mode: 0o4755, bytes: []),
                .file(mode: 0o644, bytes: [UInt8](repeating: 0, count: FileTree.maximumSize)),
            ]
        for (index, tree) in hostile.enumerated() {
            let isRefused = FileTree(encoded: tree.encoded) == nil
            #expect(isRefused, "tree \(index)")
        }
    }
}
