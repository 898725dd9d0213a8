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
    package init?(path: String, isFile: Bool, project: String?) throws(StellarError) {
        guard let query = GitQuery(path: path, isFile: isFile, project: project) else { return nil }
        tracked = try query.list("--recurse-submodules")
        deleted = try query.list("--deleted")
        unadded = try query.list("--others --exclude-standard")
    }

    /// The files of a directory that a plain clone would have once all are committed. That leaves out ignored files and
    /// those of submodules. Returns nil outside a repository. Blocking.
    package static func cloned(in path: String, project: String?) throws(StellarError) -> Set<SeedManifest.Path>? {
        try GitQuery(path: path, isFile: false, project: project)?.list("--cached --others --exclude-standard")
    }
}

/// Runs `git ls-files` for a directory, or for one file in it.
private struct GitQuery {
    private let path: String
    private let directory: [UInt8]
    private let repository: GitRepository

    init?(path: String, isFile: Bool, project: String?) {
        let directory: [UInt8] = isFile ? Array(path.utf8).parent : Array(path.utf8)
        let start: [UInt8] = project.flatMap { path.isPath(below: $0) ? Array($0.utf8) : nil } ?? directory
        guard let repository = GitRepository(containing: start) else { return nil }
        self.path = path
        self.directory = directory
        self.repository = repository
    }

    func list(_ options: String) throws(StellarError) -> Set<SeedManifest.Path> {
        let top: [UInt8] = repository.top
        let pattern: String = "." + String(decoding: path.utf8.dropFirst(top.count), as: UTF8.self)
        guard let output = repository.output(of: "ls-files -z \(options) -- \(pattern.shellQuoted)") else {
            let advice: String = "make sure that \"git status\" works in \(repository.path)"
            throw StellarError(.unknown, "cannot ask Git which files in \(path) it tracks; \(advice)")
        }
        return Set(output.split(separator: 0).map { Array($0.dropFirst(directory.count - top.count)) })
    }
}
