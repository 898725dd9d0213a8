import StellarCore
import StellarPlanning
import StellarState

// These checks apply only to new specs and values, so that they never block a rollback or a restore.
extension SecretCommands {
    /// The most problems that one refusal lists.
    private static let maximumProblems: Int = 10

    /// Throws if a `secret://` reference of a deploy would stay literal, or if a value would break the URL around it.
    func checkReferences(in request: ChangeRequest) throws {
        guard let spec = request.command.spec(given: nil) else { return }
        let stored: AppSecrets = secrets(of: spec.name)
        // A dry run may have an empty value in place of a new one, which passes.
        let broken: [String] = spec.secretsThatBreakURLs { name in
            request.secrets.values[name] ?? stored.value(of: name, version: stored.versions[name])?.bytes
        }
        try Self.refuse(spec.misplacedSecretReferences + referencesInFiles(of: spec, uploads: request.files) + broken)
    }

    /// Throws if a new value would break a URL of the deployed app.
    func checkURLs(of app: String, accept value: [UInt8], for name: String) throws {
        guard let deployed = context.cache.current.apps[app]?.app else { return }
        try Self.refuse(deployed.secretsThatBreakURLs { $0 == name ? value : nil })
    }

    /// Directories are left out, because they may have the project's own compose file or documentation.
    private func referencesInFiles(of spec: App, uploads: [String: [UInt8]]) -> [String] {
        var problems: [String] = []
        var seen: Set<String> = []
        for service in spec.services {
            for file in service.files {
                guard let digest = file.digest, seen.insert(digest).inserted else { continue }
                let uploaded: FileTree? = uploads[digest].flatMap { FileTree(encoded: $0) }
                guard case .file(_, let bytes)? = uploaded ?? context.store.fileTree(digest: digest, app: spec.name),
                    let name = Secret.reference(inFile: Array(bytes))
                else { continue }
                problems.append(
                    "\(spec.name).\(service.name): file \(quoted(file.destination)): \(Secret.problem(withMisplaced: name))"
                )
            }
        }
        return problems
    }

    private static func refuse(_ problems: [String]) throws {
        try CheckFailures(problems.prefix(maximumProblems).map { AppError(.invalidArgument, $0) }).check()
    }
}
