import ArgumentParser
import StellarClient
import StellarCore

/// The consent that a command would otherwise ask for.
enum Consent: Hashable {
    case risk(DeployRisk.Kind)
    /// A replica may get an empty or different volume.
    case emptyVolumes
    /// A generated secret may be removed although its app has volumes.
    case generatedSecret
    /// A project may move from Docker although its files differ from what Docker runs.
    case differences
    /// A build may get its environment's variables as `.env`.
    case envInBuild
    /// The project may read this file or directory outside it.
    case path(String)

    /// The values of `--allow`, other than a path.
    static let all: [(word: String, consent: Self, meaning: String)] = [
        ("public-database", .risk(.publicDatabase), "open a well-known private port to the internet"),
        ("unguarded-port", .risk(.unguardedPort), "publish a port that bypasses a firewall or a password"),
        ("privileges", .risk(.newPrivileges), "let the app control its node"),
        ("older-commit", .risk(.olderCommit), "drop commits that are running"),
        ("variables", .risk(.variables), "change values that came from another checkout"),
        ("new-app", .risk(.newApp), "create an app in a project with environments"),
        ("removed-host", .risk(.removedHost), "stop serving a host name"),
        ("removed-service", .risk(.removedService), "remove a service with data, or every service"),
        ("removed-files", .risk(.removedFiles), "remove files that only another checkout has"),
        ("split-data", .risk(.splitData), "give a service's replicas separate copies of its data"),
        ("migrated-data", .risk(.migratedData), "run earlier code on data that newer code has migrated"),
        ("large-upload", .risk(.largeUpload), "upload a gigabyte or more"),
        ("empty-volumes", .emptyVolumes, "give a replica an empty or different volume"),
        ("generated-secret", .generatedSecret, "remove a generated secret of an app that has volumes"),
        ("unsafe-build", .risk(.unsafeBuild), "let an old Buildah or Podman reach your files"),
        ("env-in-build", .envInBuild, "give an environment's file to its builds as .env"),
        ("differences", .differences, "move from Docker with other settings"),
    ]

    init(parsing word: String) throws {
        if word.hasPrefix("path="), word != "path=" {
            self = .path(String(word.dropFirst(5)))
        } else if let known = Self.all.first(where: { $0.word == word }) {
            self = known.consent
        } else {
            throw ValidationError("use one of: \(Self.all.map(\.word).joined(separator: ", ")), path=PATH")
        }
    }

    /// The option that accepts these risks.
    static func option(for kinds: [DeployRisk.Kind]) -> String {
        let words = all.filter { entry in kinds.contains { entry.consent == .risk($0) } }.map(\.word)
        return "--allow \(words.joined(separator: ","))"
    }

    /// The text of `sctl help risks`.
    static var help: String {
        let rows = all.map { ($0.word, $0.meaning) } + [("path=PATH", "read a file or directory outside the project")]
        return """
            A deploy asks before it takes one of these risks. Without a terminal, it
            refuses. To give your consent in advance, add --allow RISK[,RISK...].

            RISKS:
            \(rows.map { "  \($0)\(String(repeating: " ", count: 18 - $0.count))\($1)" }.joined(separator: "\n"))

            --yes covers the risks from older-commit to large-upload. A port, a privilege or
            env-in-build needs consent only once. A path needs it once on each machine.

            Writable mounts of project files have choices of their own: see --untracked and
            --on-conflict in 'sctl help all deploy'.
            """
    }
}

/// The `--allow` option.
struct AllowOption: ParsableArguments {
    @Option(
        name: .customLong("allow"),
        help: ArgumentHelp("Accept a risk in advance. See 'sctl help risks'.", valueName: "risk"),
        completion: .list(Consent.all.map(\.word)),
        transform: { try ($0.hasPrefix("path=") ? [$0] : $0.split(separator: ",").map(String.init)).map(Consent.init) }
    )
    private var lists: [[Consent]] = []

    func contains(_ consent: Consent) -> Bool { lists.joined().contains(consent) }

    var paths: [String] { lists.joined().compactMap { if case .path(let path) = $0 { path } else { nil } } }
}
