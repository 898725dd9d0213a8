import FoundationEssentials
import StellarCompose
import StellarCore
import StellarTestKit
import Testing

@Suite struct SingleFileTests {
    @Test(arguments: [
        "name: shop\nservices:\n  - name: web\n    image: nginx\n",
        #"{"name": "shop", "services": [{"name": "web", "image": "nginx"}]}"#,
        "name: shop\nservices:\n  web:\n    image: nginx\n",
        #"{"name": "shop", "services": {"web": {"image": "nginx"}}}"#,
        "name: shop\nservices:\n  web:\n    image: nginx\n    ports: !reset []\n",
        "name: shop\nservices:\n  web:\n    image: redis\n---\nservices:\n  web:\n    image: nginx\n",
    ])
    func loadsEveryFormatFromAFileOrFromMemory(text: String) async throws {
        try await TemporaryDirectory.with { directory in
            try Data(text.utf8).write(to: URL(filePath: "\(directory)/input"))
            let projects = [
                try ComposeProject(file: "\(directory)/input"),
                try ComposeProject(contents: Array(text.utf8), directory: directory),
            ]
            for project in projects {
                #expect(project.app.name == "shop" && project.directory == directory)
                #expect(project.app.services.map(\.image) == ["docker.io/library/nginx:latest"])
            }
        }
    }

    @Test(arguments: [
        ("", "./public/storage:/s:ro", true), (":ro", "./public/storage:/s", true),
        (":ro", "./public/storage:/s:ro", false), ("", "./storage:/s", false),
    ])
    func aLinkIntoAnotherMountGetsNoCopyOfItsOwn(mode: String, mount: String, isRefused: Bool) async throws {
        try await TemporaryDirectory.with { directory in
            let script = "cd $0; mkdir -p public storage/app; touch storage/app/a; ln -s ../storage/app public/storage"
            try await ChildProcess.check("sh", ["-ec", script, directory])
            let text =
                "{name: a, services: {app: {image: a, volumes: ['.:/www\(mode)']}, web: {image: a, volumes: ['\(mount)']}}}"
            var message = ""
            do { _ = try ComposeProject(contents: Array(text.utf8), directory: directory) } catch {
                message = "\(error)"
            }
            #expect(isRefused ? message.contains("mount ./storage/app instead") : message.isEmpty, "\(message)")
        }
    }

    @Test(arguments: ["name: a\nservices:\n  - name: b\n    imag: c\n", "name: a\nservices:\n  b:\n    imag: c\n"])
    func errorsHaveALine(text: String) throws {
        let error = try #require(throws: ComposeError.self) { try ComposeProject(contents: Array(text.utf8)) }
        #expect(error.diagnostics.contains { $0.line == 4 }, "\(error)")
        for error: any Error in [error, error.diagnostics[0]] {
            #expect((error as? any LocalizedError)?.errorDescription == "\(error)")
        }
    }

    @Test func emptyMissingAndOversizedInputIsRefused() {
        #expect(throws: ComposeError.self) { try ComposeProject(file: "/no/such/file") }
        #expect(throws: ComposeError.self) { try ComposeProject(contents: []) }
        let text = Array("name: a\nservices:\n  b:\n    image: c\n".utf8)
        #expect(throws: ComposeError.self) {
            try ComposeProject(contents: text + repeatElement(UInt8(ascii: "\n"), count: AppFile.maximumSize))
        }
    }
}
