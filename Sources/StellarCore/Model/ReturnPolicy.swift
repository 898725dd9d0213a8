/// Selects which replica to keep when a node comes back after its replicas were rescheduled.
///
/// If only one of the two replicas is working, that one is kept regardless of the policy. The raw values are those used
/// in app files.
public enum ReturnPolicy: String, Sendable, Hashable, CaseIterable {
    /// Keep the replica on the returning node. It may have local files or a warm cache, and this rebalances the load.
    case keepOriginal = "keep_original"
    /// Keep the replacement, so that its clients keep their connections.
    case keepReplacement = "keep_replacement"
}
