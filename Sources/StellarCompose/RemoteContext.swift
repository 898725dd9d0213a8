/// A build context that is a URL (https://docs.docker.com/build/concepts/context/#remote-context).
package struct RemoteContext: Sendable, Hashable {
    /// The address, without a fragment.
    package let url: String
    /// The branch, tag or commit; nil for a tar archive or a single Dockerfile.
    package let gitReference: String?
    /// The context's path in the repository. It has not been checked.
    package let subdirectory: String

    /// Parses `URL[#REFERENCE[:DIRECTORY]]`. Returns nil for a local path.
    package init?(_ text: String) {
        guard LexicalPath.isRemote(text) else { return nil }
        url = String(text.prefix { $0 != "#" })
        let isGit = !url.hasPrefix("http") || url.hasSuffix(".git")
        let fragment = isGit ? text.drop { $0 != "#" }.dropFirst() : ""
        let reference = String(fragment.prefix { $0 != ":" })
        gitReference = isGit ? (reference.isEmpty ? "HEAD" : reference) : nil
        subdirectory = String(fragment.drop { $0 != ":" }.dropFirst())
    }
}
