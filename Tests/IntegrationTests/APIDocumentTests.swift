import FoundationEssentials
import StellarAPI
import StellarCore
import StellarTestKit
import Synchronization
import Testing

/// Runs the example programs in `Docs/Reference/API.md`.
@Suite(.requires(.root, .netns, .containerd, .cni, .registry, .busybox, .grpcio), .timeLimit(.minutes(10)))
struct APIDocumentTests {
    private static let root = #filePath.replacing("/Tests/IntegrationTests/APIDocumentTests.swift", with: "")

    private func block(_ language: String, of document: String = "Docs/Reference/API.md") throws -> String {
        let text = try String(contentsOfFile: "\(Self.root)/\(document)", encoding: .utf8)
        let start = try #require(text.firstRange(of: "```\(language)\n"))
        return String(text[start.upperBound...].prefix { $0 != "`" })
    }

    @Test func documentedExamplesRun() async throws {
        try await StellarHost.with { host in
            _ = try await host.push("library/busybox", .busybox())
            let socket = "unix://\(host.stateDirectory)/stellar.sock"

            let program = try block("python").replacing("unix:///run/stellar/stellar.sock", with: socket)
            try TemporaryDirectory.write(program.utf8, to: "\(host.directory)/hello.py")
            let script =
                "cd '\(host.directory)' && ln -s '\(Self.root)/Protos' . && PATH=/usr/bin:/bin && "
                + (try block("sh")) + "python3 hello.py"
            let output = try await ChildProcess.check("bash", ["-c", script])
            #expect(output.contains("hello.web.0 running\n") && output.contains("hello.web.0 10."), "\(output)")

            let lines = Mutex<[String]>([])
            try await hello(StellarEndpoint(socket)) { words in lines.withLock { $0.append(words) } }
            #expect(lines.withLock(\.self).suffix(2) == ["hello.web.0 running", "hello 1"])
            #expect(try await host.sctl("apps", "list", "-o", "name") == "")
        }
    }

    /// Checks that the documented Swift example matches the copy in this file.
    @Test(arguments: ["Docs/Reference/API.md", "Sources/Internal/StellarAPI/StellarAPI.docc/StellarAPI.md"])
    func documentContainsTestedExample(_ document: String) throws {
        func compact(_ text: String) -> String { text.filter { !$0.isWhitespace } }
        let source = compact(try String(contentsOfFile: #filePath, encoding: .utf8))
        let program = try block("swift", of: document).replacing("import StellarAPI\nimport StellarCore\n", with: "")
        #expect(source.contains(compact(program.replacing(".standard()", with: "endpoint"))))
    }

    private func hello(_ endpoint: StellarEndpoint, _ report: @Sendable @escaping (String) -> Void) async throws {
        func print(_ words: Any...) { report(words.map { "\($0)" }.joined(separator: " ")) }
        let file =
            #"{"name": "hello", "services": [{"name": "web", "image": "busybox", "process": {"args": ["httpd", "-f"]}}]}"#
        let request = ApplicationCreateRequest(try AppFile.parse(file))
        try await APIClient.connected(to: endpoint) { client in
            try await client.application.create(request) { step in
                if !step.slot.isEmpty { print(step.slot, step.state) }
            }
            for app in try await client.application.list() { print(app.name, app.services.count) }
            try await client.application.delete("hello")
        }
    }
}
