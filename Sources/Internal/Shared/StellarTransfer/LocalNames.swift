import StellarCore
import StellarPlatform

/// Removes the differences between laptops from the names in a project's directory, so that each deploys the same files.
package struct LocalNames: Sendable {
    /// The names that Git has for tracked files and their directories, by ``key(for:)``.
    private var spellings: [String: SeedManifest.Path] = [:]

    /// - Parameter tracked: Paths relative to the directory.
    init(tracked: some Sequence<SeedManifest.Path>) {
        for path in tracked.flatMap({ [$0] + $0.ancestors }) { spellings[Self.key(for: path)] = path.name }
    }

    /// Asks Git if the file system ignores case, as a Mac's does. Such a system also ignores how a letter is composed, so a file
    /// can have another name there than in every other checkout. Blocking.
    ///
    /// - Parameter directory: An absolute path without links.
    package init(in directory: String) {
        let top = GitRepository(containing: Array(directory.utf8))?.path
        let ignoresCase = top.map { access("\($0)/.GIT", F_OK) == 0 } ?? false
        let listing = ignoresCase ? try? GitListing(path: directory, isFile: false, project: nil) : nil
        self.init(tracked: listing?.tracked ?? [])
    }

    /// Returns the names to deploy, given those that the file system lists in a subdirectory.
    package func deployed(_ names: [SeedManifest.Path], in parent: SeedManifest.Path) -> [SeedManifest.Path] {
        let kept = names.filter { !Clutter.contains($0) }
        return spellings.isEmpty ? kept : kept.map { spellings[Self.key(for: parent.appending(name: $0))] ?? $0 }
    }

    /// Swift compares strings by canonical equivalence (Unicode Standard Annex 15).
    private static func key(for path: SeedManifest.Path) -> String {
        String(decoding: path, as: UTF8.self).lowercased()
    }
}
