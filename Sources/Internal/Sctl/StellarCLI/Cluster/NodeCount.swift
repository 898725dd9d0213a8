extension Int {
    /// The number as a count of nodes, such as `1 node` or `3 nodes`.
    var nodes: String { self == 1 ? "1 node" : "\(self) nodes" }
}
