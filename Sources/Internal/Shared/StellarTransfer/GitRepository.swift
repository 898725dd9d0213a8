package import StellarCore
import StellarPlatform

/// A checkout whose configuration is untrusted, because it can name programs for Git to run. The methods are blocking.
struct GitRepository {
    /// Turns off fetching, the file monitor and hooks. In a Git hook, the variables describe another repository.
    private static let git = """
        unset GIT_DIR GIT_WORK_TREE GIT_INDEX_FILE GIT_CONFIG; GIT_ALLOW_PROTOCOL= GIT_NO_LAZY_FETCH=1 \
        git -c core.fsmonitor= -c core.hooksPath=/dev/null --no-optional-locks --literal-pathspecs
        """

    /// The directory that has `.git`.
    let top: [UInt8]

    var path: String { String(decoding: top, as: UTF8.self) }

    /// - Parameter directory: An absolute path without links.
    init?(containing directory: [UInt8]) {
        // Some people keep their home directory in Git. That says nothing about the projects below it.
        let home = Array((environmentVariable("HOME") ?? "").utf8)
        let candidates = ([directory] + directory.ancestors).prefix { $0 != home && !$0.isEmpty }
        guard let top = candidates.first(where: { access(($0 + "/.git".utf8).cString, F_OK) == 0 }) else { return nil }
        self.top = top
    }

    /// Runs Git with arguments in shell syntax. Returns nil if it fails or prints too much.
    func output(of arguments: String) -> [UInt8]? {
        let pipe = openShellPipe("\(Self.git) -C \(path.shellQuoted) \(arguments)", mode: "r")
        let output = pipe.flatMap { try? FileBytes.readAll(fileno($0), limit: SeedManifest.maximumSize) }
        guard pipe.map(closeShellPipe) == 0, let output, output.count <= SeedManifest.maximumSize else { return nil }
        return output
    }

    /// Whether tracked files differ from the last commit; nil if Git cannot tell safely.
    fileprivate func hasChanges() -> Bool? {
        // Git runs a file's filters to compare it, and has no switch for all of them.
        guard let keys = output(of: "config -z --list --name-only 2>/dev/null") else { return nil }
        let filters = keys.split(separator: 0).filter { $0.starts(with: "filter.".utf8) }
        guard filters.joined().allSatisfy({ $0 < 0x80 && $0 != UInt8(ascii: "=") }) else { return nil }
        let overrides = filters.map { "-c \(String(decoding: $0, as: UTF8.self).shellQuoted)= " }.joined()
        // Each submodule has filters of its own, so only its commit is compared.
        let status = "status --porcelain --no-renames --untracked-files=no --ignore-submodules=dirty"
        return output(of: "\(overrides)\(status) 2>/dev/null").map { !$0.isEmpty }
    }
}

extension GitCommit {
    /// The current commit; nil if it does not include the directory, or if Git fails. Blocking.
    ///
    /// - Parameter directory: An absolute path without links.
    package static func checkedOut(in directory: String) -> GitCommit? {
        guard let repository = GitRepository(containing: Array(directory.utf8)) else { return nil }
        let tree = "HEAD:" + String(decoding: directory.utf8.dropFirst(repository.top.count + 1), as: UTF8.self)
        guard let hashes = repository.output(of: "rev-parse HEAD \(tree.shellQuoted) -- 2>/dev/null"),
            var commit = GitCommit(String(decoding: hashes.prefix { $0 != UInt8(ascii: "\n") }, as: UTF8.self)),
            let isDirty = repository.hasChanges()
        else { return nil }
        commit.isDirty = isDirty
        // `git log` could run a program to check a signature.
        let object = String(
            decoding: repository.output(of: "cat-file commit \(commit.hash) 2>/dev/null") ?? [],
            as: UTF8.self
        )
        let lines = object.split(separator: "\n", omittingEmptySubsequences: false)
        let author = lines.prefix { !$0.isEmpty }.first { $0.hasPrefix("author ") }?.dropFirst(7).prefix { $0 != "<" }
            .dropLast()
        func short(_ text: Substring?) -> String {
            String(decoding: (text ?? "").utf8.prefix(Provenance.maximumBytes - 3), as: UTF8.self)
        }
        commit.author = short(author)
        commit.subject = short(lines.drop { !$0.isEmpty }.dropFirst().first)
        return commit
    }

    /// How one commit relates to another, as far as a checkout knows.
    package enum Relation: Sendable, Hashable {
        /// It contains the other, and adds this many commits.
        case ahead(Int)
        /// It lacks this many of the other's commits.
        case lacks(Int)
        /// The checkout has its whole history, but not the other commit.
        case unrelated
        /// The checkout is shallow, or Git fails.
        case unknown
    }

    /// Blocking.
    ///
    /// - Parameter directory: An absolute path without links.
    package func relation(to other: GitCommit, in directory: String) -> Relation {
        guard hash != other.hash else { return .ahead(0) }
        guard let repository = GitRepository(containing: Array(directory.utf8)) else { return .unknown }
        func words(_ arguments: String) -> [Substring]? {
            repository.output(of: "\(arguments) 2>/dev/null").map {
                String(decoding: $0, as: UTF8.self).split(whereSeparator: \.isWhitespace)
            }
        }
        let counts = words("rev-list --left-right --count \(other.hash)...\(hash) --")?.compactMap { Int($0) } ?? []
        if counts.count == 2, counts[0] == 0 { return .ahead(counts[1]) }
        if counts.count == 2, counts[1] == 0 { return .lacks(counts[0]) }
        guard words("rev-parse --is-shallow-repository") == ["false"], words("cat-file -e \(hash)") != nil else {
            return .unknown
        }
        return counts.count == 2 ? .lacks(counts[0]) : .unrelated
    }
}

/// Whether Git tracks a file. Blocking.
///
/// - Parameter path: An absolute path without links.
package func isTrackedByGit(_ path: String) -> Bool {
    GitRepository(containing: Array(path.utf8))?.output(
        of: "ls-files --error-unmatch -- \(path.shellQuoted) 2>/dev/null"
    ) != nil
}
