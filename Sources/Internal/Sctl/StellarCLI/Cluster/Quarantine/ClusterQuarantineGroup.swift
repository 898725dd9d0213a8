import ArgumentParser
import StellarAPI
import StellarClient
import SwiftProtobuf

struct ClusterQuarantineGroup: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "quarantine",
        abstract: "List, accept or drop quarantined writes.",
        discussion: """
            Nodes quarantine a write if they cannot tell whether it is still valid. This happens if a node was \
            disconnected for so long that it could bring back deleted data, or if a clock was far off. A quarantined \
            write has no effect until you accept it.
            """,
        shouldDisplay: false,
        subcommands: [ClusterQuarantineList.self, ClusterQuarantineAccept.self, ClusterQuarantineDrop.self]
    )
}

/// The arguments that select quarantined writes by key or ID.
struct QuarantinedArgument: ParsableArguments {
    @Argument(
        help: ArgumentHelp(
            "A KEY from 'sctl cluster quarantine list'. If a key has several writes, use the ID instead.",
            valueName: "key"
        )
    )
    var names: [String] = []

    func validate() throws {
        guard !names.isEmpty, !names.contains("") else { throw ValidationError("you must specify a key or an id") }
    }
}

extension Verb {
    /// Accepts or drops quarantined writes. `done` is the past participle for the result message, such as `accepted`.
    func change(
        _ change: ClusterChangeQuarantineRequest.Change,
        _ writes: QuarantinedArgument,
        done: String
    ) async throws {
        let request = ClusterChangeQuarantineRequest.with {
            $0.change = change
            $0.writes = writes.names
        }
        let response = try await withClient { try await $0.cluster.changeQuarantine(request) }
        render(response) { response.writes.map { "\($0.key) \(done) (\($0.id))" }.terminated }
        try response.nodes.failUnlessAll("\(response.writes.map(\.key).joined(separator: ", ")) \(done)".singleLine)
    }
}
