import FoundationEssentials
import StellarTestKit
import Testing

/// A copy of an example's directory, in which a test edits files and runs `sctl deploy` as a user would.
struct ComposeDirectory {
    let path: String
    private let variables: [String]

    /// - Parameter variables: `NAME=value` pairs for the environment of `sctl`.
    init(example: String, in cluster: StellarCluster, variables: [String] = []) throws {
        path = "\(cluster.directory)/\(example)"
        self.variables = variables
        let examples = Checkout.path("Examples")
        try FileManager.default.copyItem(atPath: "\(examples)/\(example)", toPath: path)
    }

    /// Adds a line to a file, after each line that equals `anchor`.
    func insert(_ line: String, after anchor: String, in file: String = "compose.yaml") throws {
        try replace("\n\(anchor)\n", with: "\n\(anchor)\n\(line)\n", in: file)
    }

    func replace(_ old: String, with new: String, in file: String = "compose.yaml") throws {
        let text = try String(contentsOfFile: "\(path)/\(file)", encoding: .utf8)
        let edited = text.replacing(old, with: new)
        try #require(edited != text)
        try TemporaryDirectory.write(edited.utf8, to: "\(path)/\(file)")
    }

    /// Runs `sctl deploy` without arguments, which must succeed. Returns everything that it printed.
    @discardableResult
    func deploy(on node: StellarCluster.Node) async throws -> String {
        let command = [BuiltProduct.path("sctl"), "--addr", node.socket, "deploy", "--allow", "privileges"]
        let result = try await ChildProcess.run("env", ["--chdir", path] + variables + command)
        let printed = result.errors + result.output
        print("sctl deploy on \(node.name) exited with \(result.status):\n\(printed)")
        try #require(result.status == 0)
        return printed
    }
}
