/// Where a deploy came from. The next deploy compares itself with this, to notice a stale checkout or another `.env`.
///
/// It is not part of a release, so a change to it alone adds no version. The client states all of it.
package struct Provenance: Sendable, Hashable, Codable {
    /// The most ``inputs``, and the most ``advice``.
    package static let maximumCount = 1000
    /// The most bytes of any text.
    package static let maximumBytes = 200

    package var commit: GitCommit?
    /// Identifies a directory on a machine; empty for an app that was made in code.
    package var checkout = ""
    /// A short hash of each variable and secret file that the project uses, by name.
    package var inputs: [String: String] = [:]
    /// Short hashes of the advice that the user has seen.
    package var advice: [String] = []

    package init(commit: GitCommit? = nil) { self.commit = commit }

    package var isWithinLimits: Bool {
        let texts = [checkout, commit?.subject ?? "", commit?.author ?? ""] + inputs.keys + inputs.values + advice
        return max(inputs.count, advice.count) <= Self.maximumCount
            && texts.allSatisfy { $0.utf8.count <= Self.maximumBytes }
    }
}
