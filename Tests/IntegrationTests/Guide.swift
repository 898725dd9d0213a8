import FoundationEssentials
import Glibc
import StellarTestKit
import Testing

/// A document in `Docs/` whose commands a test runs. Commands follow `$> `, and the lines below a command are part of its output.
struct Guide {
    struct Step {
        /// The heading above the command.
        var section: String
        var command: String
        var output: [String] = []
    }

    /// The block marked `json app`, which the reader saves as `shop.json`.
    private(set) var appFile = ""
    private(set) var steps: [Step] = []

    init(_ name: String) throws {
        let path = #filePath.replacing("/Tests/IntegrationTests/Guide.swift", with: "/Docs/\(name)")
        let text = try String(contentsOfFile: path, encoding: .utf8).replacing("ctr-0", with: "node-")
        var section = ""
        for (index, part) in text.split(separator: "```", omittingEmptySubsequences: false).enumerated() {
            let lines = part.split(separator: "\n")
            if index.isMultiple(of: 2) {
                section = lines.last { $0.hasPrefix("## ") }.map { String($0.dropFirst(3)) } ?? section
            } else if part.hasPrefix("json app\n") {
                appFile = String(part.dropFirst("json app\n".count))
            } else if part.hasPrefix("\n$> ") {
                for line in lines {
                    if line.hasPrefix("$> ") {
                        steps.append(Step(section: section, command: String(line.dropFirst(3))))
                    } else {
                        steps[steps.count - 1].output.append(String(line))
                    }
                }
            }
        }
    }

    /// Runs commands in one shell on a node, and checks that each succeeds and prints what the document shows.
    func run(_ steps: some Collection<Step>, on node: StellarCluster.Node) async throws {
        let directory = "\(node.directory)/guide"
        try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: true)
        try TemporaryDirectory.write(appFile.utf8, to: "\(directory)/shop.json")
        // A script instead of a shell function, so that `kill %1` reaches sctl itself.
        try TemporaryDirectory.write("#!/bin/sh\nexec \(node.client) \"$@\"\n".utf8, to: "\(directory)/sctl")
        try #require(chmod("\(directory)/sctl", 0o755) == 0)
        let mark = "=== "
        let script =
            "cd '\(directory)'; PATH=\"$PWD:$PATH\"; set -o pipefail\n"
            + steps.enumerated().map { "echo '\(mark)\($0)'\n\($1.command)\necho \"\(mark)status $?\"\n" }.joined()
        let result = try await node.inside("bash", "-c", script)
        let parts = result.output.split(separator: mark)
        for (index, step) in steps.enumerated() {
            let part = try #require(parts.first { $0.hasPrefix("\(index)\n") }, "\(step.command): \(result)")
            for line in step.output { #expect(part.contains(line), "\(step.command): \(part)\n\(result.errors)") }
        }
        let statuses = parts.filter { $0.hasPrefix("status ") }.map { $0.filter(\.isNumber) }
        #expect(statuses == steps.map { _ in "0" }, "\(result)")
    }
}
