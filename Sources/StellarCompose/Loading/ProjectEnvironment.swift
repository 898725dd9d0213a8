import StellarCore

/// A name for a set of a project's files, such as `staging`. It exists only in the client: the cluster sees an ordinary app.
package struct ProjectEnvironment: Sendable, Hashable, CustomStringConvertible {
    /// The environment whose app has the project's plain name.
    package static let production = Self(name: "production")
    /// Words that other conventions put in the same place of a file's name.
    private static let reserved = ["example", "local", "override", "sctl"]
    private static let maximumBytes = 30

    package let name: String

    private init(name: String) { self.name = name }

    package init(_ name: String) throws(ComposeError) {
        guard !Self.reserved.contains(name) else {
            throw ComposeError("\(name) cannot be an environment, because files with that name have another purpose")
        }
        guard name.utf8.count <= Self.maximumBytes, Name.problem(with: name) == nil, name == name.lowercased() else {
            throw ComposeError(
                "invalid environment \(quoted(name)): use up to \(Self.maximumBytes) lowercase letters, digits and hyphens"
            )
        }
        self.name = name
    }

    package var description: String { name }

    /// The name of this environment's project, such as `shop-staging` for `shop` and for `shop-staging`.
    package func project(for base: String) -> String {
        self == .production || base.isEmpty || base.hasSuffix("-\(name)") ? base : "\(base)-\(name)"
    }

    /// The reverse of ``project(for:)``.
    package func base(of project: String) -> String {
        self != .production && project.hasSuffix("-\(name)") ? String(project.dropLast(name.count + 1)) : project
    }

    /// The path to read in place of one that the project names: `.env.staging` for `.env`, in any directory.
    func path(replacing path: String) -> String { path.pathParts.last == ".env" ? "\(path).\(name)" : path }

    /// Whether a file has the variables for development, or those for production and this is not production.
    func isForeign(_ path: String) -> Bool {
        path.pathParts.last == ".env"
            || self != .production && path.pathParts.last == Self.production.path(replacing: ".env")
    }

    /// The possible paths of this environment's compose file, such as `compose.staging.yaml` for `compose.yml`.
    func composeFiles(beside main: String) -> [String] {
        guard let ending = [".yaml", ".yml"].first(where: main.hasSuffix) else { return [] }
        return [".yaml", ".yml"].map { "\(main.dropLast(ending.count)).\(name)\($0)" }
    }

    /// The environments that have a file beside a project's first compose file.
    ///
    /// - Parameter names: The names of the files in that directory.
    static func all(beside main: String, among names: [String]) -> [Self] {
        let found = names.flatMap { file in
            file.split(separator: ".").compactMap { try? Self(String($0)) }.filter {
                $0.path(replacing: ".env") == file || $0.composeFiles(beside: main.pathParts.last ?? "").contains(file)
            }
        }
        return Set(found).sorted { $0.name < $1.name }
    }
}
