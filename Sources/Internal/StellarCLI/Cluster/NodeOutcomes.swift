import StellarAPI

extension [ClusterNodeOutcome] {
    /// The names of the nodes on which the operation succeeded.
    var done: [String] { filter(\.error.isEmpty).map(\.node).sorted() }

    /// An error message for each node on which the operation failed.
    var complaints: [String] {
        filter { !$0.error.isEmpty }.sorted { $0.node < $1.node }.map { "\($0.node): \($0.error)" }
    }

    /// Throws unless the operation succeeded on every node, so that partial success is not mistaken for success.
    ///
    /// - Parameter what: The start of the summary, which continues with "on only 2 of 3 nodes".
    func failUnlessAll(_ what: String) throws(Failure) {
        let complaints = complaints
        guard !complaints.isEmpty else { return }
        let summary = "\(what) on only \(done.count) of \(count) nodes; try again when the others are reachable"
        throw Failure(complaints + [summary], status: .unavailable)
    }
}

extension Int {
    /// The number as a count of nodes, such as `1 node` or `3 nodes`.
    var nodes: String { self == 1 ? "1 node" : "\(self) nodes" }
}
