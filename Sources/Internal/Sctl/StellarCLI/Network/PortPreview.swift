import StellarAPI
import StellarClient
import StellarCore
import SwiftProtobuf

extension Verb {
    /// Asks before a change of a node makes a private port public. Without a terminal, it refuses the change.
    ///
    /// - Parameter advice: How to make the change and keep the ports private.
    func confirmExposure(of exposed: [String], on node: String, advice: [String] = []) throws {
        guard !exposed.isEmpty else { return }
        let services = exposed.joined(separator: ", ")
        let problem = "\(node) would make private ports of \(services) public".singleLine
        if console.isInteractive, console.confirm("\(problem). Continue?") { return }
        throw Failure(
            "\(problem); the cluster was not changed",
            status: .conflict,
            notes: advice + ["To make them public, add --yes."]
        )
    }

    /// Lists the ports that a node would make public, before its addresses and labels are known.
    func notePorts(ofJoining name: String) async throws {
        var change = NetworkNodeChange()
        change.node = name
        change.isNew = true
        change.isPublic = true
        let messages = try await withCluster { [change] in try await $0.previewPorts(after: change) }.messages
        guard !messages.isEmpty else { return }
        console.note("If \(name) has a public address:".singleLine)
        for message in messages { console.note("  " + message.singleLine) }
    }
}
