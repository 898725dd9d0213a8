import StellarAPI
public import StellarCore
public import StellarPlatform

/// A step of a node's drain or removal.
public enum NodeEvent: Sendable, Hashable {
    /// A sentence for the user.
    case message(String)
    /// A sentence that the user should see even if progress is hidden.
    case warning(String)
    /// A volume is moving.
    case transfer(VolumeTransfer)
    /// The node is no longer a member of the cluster. Later events are about its volumes and replicas.
    case removed
}

/// The reason why a change to nodes did not complete. The call can be repeated.
public struct NodeError: LocalizedError, Sendable, Hashable, CustomStringConvertible {
    /// What stopped the change.
    public enum Kind: String, Sendable, Hashable, Codable {
        /// Something has to be changed first, such as a replica that cannot move.
        case blocked
        /// A node that the change needs is unreachable.
        case unreachable
        /// Replicas or volumes have not moved in time, or have failed to start.
        case unfinished
    }

    /// What stopped the change.
    public var kind: Kind
    /// One sentence for each problem.
    public var problems: [String]
    /// Sentences about the resulting state, and what to do next. They name the commands and options of `sctl`.
    public var advice: [String]

    /// Creates a value, as for a test.
    public init(_ kind: Kind, _ problems: [String], advice: [String] = []) {
        self.kind = kind
        self.problems = problems
        self.advice = advice
    }

    /// The commands that the problems and the advice recommend.
    public var remedies: [Remedy] { Remedy.all(in: description) }

    /// The problems and the advice, one on each line.
    public var description: String { (problems + advice).joined(separator: "\n") }
    /// The same text as ``description``.
    public var errorDescription: String? { description }
}

extension [ClusterNodeOutcome] {
    /// An error message for each node on which the operation failed.
    package var complaints: [String] {
        filter { !$0.error.isEmpty }.sorted { $0.node < $1.node }.map { "\($0.node): \($0.error)" }
    }

    /// Throws unless the operation succeeded on every node, so that partial success is not mistaken for success.
    package func failUnlessAll(_ what: String) throws(NodeError) {
        guard !complaints.isEmpty else { return }
        let done = count - complaints.count
        let summary = "\(what) on only \(done) of \(count) nodes; try again when the others are reachable"
        throw NodeError(.unreachable, complaints + [summary])
    }
}
