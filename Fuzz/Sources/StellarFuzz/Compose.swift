@testable import StellarCompose
@testable import StellarCore

/// An in-memory compose project, whose files are the NUL-separated parts of the input.
private struct FuzzedFiles: ProjectFiles {
    struct Missing: Error {}

    func enterProject(at directory: String) {}
    func realPath(of path: String) -> String? { path }
    func exceedsUploadLimit(_ path: String) -> Bool { false }
    func names(in directory: String) -> [String] { contents.keys.compactMap(\.pathParts.last) }
    func repository(containing directory: String) -> String? { nil }

    static let paths = ["/p/compose.yaml", "/p/.env", "/p/compose.override.yaml", "/p/a/b.yaml"]
    let contents: [String: ArraySlice<UInt8>]

    func kind(of path: String) -> ProjectFileKind? { contents[path] == nil ? nil : .file }

    func read(_ path: String, limit: Int) throws -> [UInt8] {
        guard let bytes = contents[path] else { throw Missing() }
        return Array(bytes)
    }
}

@Sendable func fuzzCompose(_ input: [UInt8]) {
    let parts = input.split(separator: 0, omittingEmptySubsequences: false)
    let dockerfile = Dockerfile(String(decoding: input, as: UTF8.self), arguments: ["A=$A"])
    _ = (dockerfile.sources, dockerfile.withArgumentLabels)
    _ = RemoteContext(String(decoding: input, as: UTF8.self))
    _ = try? DockerfileAccess(of: dockerfile)
    _ = TraefikRule.parse(String(decoding: input, as: UTF8.self))
    let files = FuzzedFiles(contents: Dictionary(uniqueKeysWithValues: zip(FuzzedFiles.paths, parts)))
    let loader = ComposeLoader(workingDirectory: "/p", environment: ["HOME": "/h", "E": ""], files: files)
    _ = loader.outline()
    var app = App(name: "p")
    app.labels["stellar.files"] = String(decoding: parts.last ?? [], as: UTF8.self)
    if let remembered = FileSelection(of: app) {
        let paths = remembered.files + remembered.envFiles
        require(
            paths.allSatisfy { LexicalPath.absolute($0, in: "/p").isPath(atOrBelow: "/p") },
            "remembered files stay in the project"
        )
        var recalling = loader
        recalling.remembered = remembered
        recalling.projectEnvironment = remembered.environment
        _ = recalling.load()
    }
    let project = loader.load()
    let hasError = project.diagnostics.contains { $0.severity == .error }
    require(project.root.value != .null || hasError, "an unusable project has an error")
    let translation = ComposeTranslation(project, files: files)
    let isRefused = translation.diagnostics.contains { $0.severity == .error }
    require(isRefused || (try? AppSpec(translation.document)) != nil, "a project without errors is a valid app")
    for offset in translation.diagnostics.compactMap(\.offset) {
        require(!project.sources.position(of: offset).isEmpty, "a diagnostic points into a file")
    }
}

@Sendable func fuzzInterpolation(_ input: [UInt8]) {
    let text = String(decoding: input, as: UTF8.self)
    let variables = ["A": "$B${", "E": "", "L": String(repeating: "x", count: 1000)]
    var limited = Interpolator(limit: 8192)
    if let result = try? limited.expand(text, lookup: { variables[$0] }) {
        require(result.utf8.count <= 8192, "the result stays within the limit")
    }
    let escaped = String(decoding: text.utf8.flatMap { $0 == UInt8(ascii: "$") ? [$0, $0] : [$0] }, as: UTF8.self)
    var unlimited = Interpolator(limit: .max)
    require((try? unlimited.expand(escaped, lookup: { variables[$0] })) == text, "doubling each $ escapes any text")
}
