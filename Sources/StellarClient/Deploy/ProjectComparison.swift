import StellarAPI
import StellarCompose
import StellarCore
import StellarPlatform
import StellarTransfer

/// Compares a checkout with the one that an app was last deployed from. The methods run Git, and are blocking.
struct ProjectComparison {
    /// Starts each value in `Provenance.inputs`.
    private enum Origin: Character {
        /// A service's `env_file` that Git does not track.
        case serviceFile = "s"
        /// Another file that Git does not track.
        case file = "f"
        /// A tracked file, or the process.
        case shared = "t"
    }

    private let app: String
    private let document: AppDocument
    private let old: Provenance?
    private let untrackedFiles: Set<String>
    private(set) var provenance = Provenance()
    private var relation = GitCommit.Relation.unknown

    /// - Parameter commit: The commit of the code that is deployed.
    init(_ project: ComposeProject, at commit: GitCommit?, with old: Provenance?) {
        app = project.app.name
        document = project.document
        self.old = old
        untrackedFiles = Set(document.inputs.compactMap(\.file)).filter { $0.realPath.map(isTrackedByGit) != true }
        let directory = project.directory.realPath ?? project.directory
        provenance.commit = commit
        provenance.checkout = fingerprint(of: "\(Self.hostName) \(getuid()) \(directory)")
        let inputs = Dictionary(grouping: document.inputs.filter { $0.value != nil }, by: \.name)
        for (name, uses) in inputs.sorted(by: { $0.key < $1.key }).prefix(Provenance.maximumCount)
        where name.utf8.count <= Provenance.maximumBytes {
            let local = uses.filter { untrackedFiles.contains($0.file ?? "") }
            let origin: Origin = local.isEmpty ? .shared : local.contains(where: \.isOfService) ? .serviceFile : .file
            let values = Set(uses.compactMap(\.value)).sorted().joined(separator: "\0")
            provenance.inputs[name] = Self.input(values, named: name, of: app, from: origin)
        }
        if let commit, let running = old?.commit { relation = commit.relation(to: running, in: directory) }
    }

    /// 32 bits show a change, but identify no password that is worth having.
    private static func input(_ value: String, named name: String, of app: String, from origin: Origin) -> String {
        "\(origin.rawValue)" + Digest.sha256(Array("\(app) \(name) \(value)".utf8)).prefix(4).hexadecimal
    }

    /// A value for `Provenance.inputs` whose change raises no question.
    static func sharedInput(_ value: String, named name: String, of app: String) -> String {
        input(value, named: name, of: app, from: .shared)
    }

    private static var hostName: String {
        var bytes = [CChar](repeating: 0, count: 256)
        gethostname(&bytes, bytes.count - 1)
        return String(decoding: bytes.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }

    /// Whether the checkout is known to have the commit that the app is running.
    var knowsRunningCommit: Bool { relation != .unknown && relation != .unrelated }

    /// A line about the commits; nil if there is none.
    var commitSummary: String? {
        guard let commit = provenance.commit else {
            return old?.commit.map {
                "unknown, so Git cannot tell whether it includes \($0.abbreviated), which is running"
            }
        }
        let summary: String = commit.summary.withoutRemedies
        guard let running = old?.commit else { return summary }
        return switch relation {
        case .ahead(let count) where count > 1: "\(summary), and \(count - 1) more"
        case .unknown: "\(summary). Git cannot tell whether it includes \(running.abbreviated), which is running"
        default: summary
        }
    }

    /// - Throws: `ComposeError` if variables would lose their values, because their file is missing.
    func risks() throws -> [DeployRisk] { [commitRisk, try variableRisk()].compactMap(\.self) }

    var commitRisk: DeployRisk? {
        guard let running = old?.commit else { return nil }
        let loss: String
        switch relation {
        case .ahead, .unknown: return nil
        case .lacks(let count):
            loss = "would lose \(count == 1 ? "a commit" : "\(count) commits") that it is running, up to"
        case .unrelated: loss = "is running a commit that this checkout lacks:"
        }
        return DeployRisk(
            kind: .olderCommit,
            subject: app,
            message:
                "\(app) \(loss) \(running.summary). Pull first, unless that work was squashed, rebased or abandoned"
        )
    }

    private func variableRisk() throws -> DeployRisk? {
        guard let old, !old.checkout.isEmpty else { return nil }
        func origin(of value: String?) -> Origin { value?.first.flatMap(Origin.init) ?? .shared }
        let used = Set(document.inputs.map(\.name))
        let hasServiceFile = document.inputs.contains { $0.isOfService && untrackedFiles.contains($0.file ?? "") }
        let unset = old.inputs.filter { name, value in
            provenance.inputs[name] == nil
                && (used.contains(name)
                    ? origin(of: value) != .shared : origin(of: value) == .serviceFile && hasServiceFile)
        }.keys.sorted()
        if let file = document.compose?.missingEnvFile, let names = unset.filter(used.contains).nonEmpty {
            throw ComposeError(
                "\(app) was deployed with \(names.joined(separator: ", ")) from \(file), which this checkout lacks. "
                    + "Copy that file here, or set these variables"
            )
        }
        let changed = provenance.inputs.filter { name, value in
            origin(of: value) != .shared && old.inputs[name]?.dropFirst() != value.dropFirst()
        }.keys
        guard old.checkout != provenance.checkout, let names = (unset + changed).sorted().nonEmpty else { return nil }
        let files = Set(document.inputs.filter { names.contains($0.name) }.compactMap(\.file)).intersection(
            untrackedFiles
        )
        let source = (files.nonEmpty ?? untrackedFiles).compactMap(\.pathParts.last).sorted().joined(separator: " and ")
        let message =
            "\(app) was last deployed from another checkout, and your untracked \(source.nonEmpty ?? "files") would change "
            + names.joined(separator: ", ")
        return DeployRisk(kind: .variables, subject: app, message: message)
    }
}
