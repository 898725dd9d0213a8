package import StellarCore
import StellarPlatform

/// What Git knows about the files of a mounted directory, by their paths relative to it.
package struct GitListing: Sendable {
    /// A submodule that is not checked out has only its own path here.
    package var tracked: Set<SeedManifest.Path>
    /// The files that `git add` would add. Git does not look for these in submodules and nested repositories.
    package var unadded: Set<SeedManifest.Path>
    /// The tracked files that the user has deleted, as opposed to those that a sparse checkout leaves out.
    private var deleted: Set<SeedManifest.Path>

    package func ignores(_ path: SeedManifest.Path) -> Bool { !tracked.contains(path) && !unadded.contains(path) }

    /// Whether a tracked file that is missing here was deleted from the project, and not just left out of this checkout.
    func hasDeleted(_ path: SeedManifest.Path) -> Bool {
        deleted.contains(path) || !tracked.isEmpty && tracked.isDisjoint(with: [path] + path.ancestors)
    }

    /// Asks Git about a directory, or about one file in it. Returns nil outside a repository. Blocking.
    ///
    /// - Parameter path: An absolute path without links. It need not exist.
    /// - Parameter project: The project's directory, without links. A repository below it may be an app's data, as in a wiki.
    /// - Parameter tracksSubmodules: Whether the files of submodules count as tracked. A plain clone lacks them.
    package init?(path: String, isFile: Bool, project: String?, tracksSubmodules: Bool = true) throws(StellarError) {
        let full = Array(path.utf8)
        let directory = isFile ? full.parent : full
        let start = project.flatMap { path.isPath(below: $0) ? Array($0.utf8) : nil } ?? directory
        guard let repository = GitRepository(containing: start) else { return nil }
        let top = repository.top
        let pattern = "." + String(decoding: full.dropFirst(top.count), as: UTF8.self)

        func list(_ options: String) throws(StellarError) -> Set<SeedManifest.Path> {
            guard let output = repository.output(of: "ls-files -z \(options) -- \(pattern.shellQuoted)") else {
                let advice = "make sure that \"git status\" works in \(repository.path)"
                throw StellarError(.failedPrecondition, "cannot ask Git which files in \(path) it tracks; \(advice)")
            }
            return Set(output.split(separator: 0).map { Array($0.dropFirst(directory.count - top.count)) })
        }
        tracked = try list(tracksSubmodules ? "--recurse-submodules" : "")
        deleted = try list("--deleted")
        unadded = try list("--others --exclude-standard")
    }
}
