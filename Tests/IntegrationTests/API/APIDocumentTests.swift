import FoundationEssentials
import StellarTestKit
import Testing

/// Runs the example programs in `Docs/Reference/API.md`.
@Suite(
    .tags(.full),
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox, .grpcio),
    .timeLimit(.minutes(10))
)
struct APIDocumentTests {
    private static let root = Checkout.root

    private func block(_ language: String) throws -> String {
        let text = try String(contentsOfFile: "\(Self.root)/Docs/Reference/API.md", encoding: .utf8)
        let start = try #require(text.firstRange(of: "```\(language)\n"))
        return String(text[start.upperBound...].prefix { $0 != "`" })
    }

    @Test func documentedExamplesRun() async throws {
        try await TestHost.with { host in
            _ = try await host.push("library/busybox", .busybox())
            let socket = "unix://\(host.stateDirectory)/stellar.sock"

            let program = try block("python").replacing("unix:///run/stellar/stellar.sock", with: socket)
            try TemporaryDirectory.write(program.utf8, to: "\(host.directory)/hello.py")
            let script =
                "cd '\(host.directory)' && ln -s '\(Self.root)/Protos' . && PATH=/usr/bin:/bin && "
                + (try block("sh")) + "python3 hello.py"
            let output = try await ChildProcess.check("bash", ["-c", script])
            #expect(output.contains("hello.web.0 running\n") && output.contains("hello.web.0 10."), "\(output)")
        }
    }
}
