public import StellarCore
public import StellarPlatform

/// The choices for a deploy. With the defaults, a deploy that raises a question is refused.
public struct DeployOptions: Sendable {
    /// Refuses the deploy with the code `aborted` unless the app is at this version. 0 means that it must not exist.
    ///
    /// Two deploys can both pass this check if they reach different nodes at the same moment, or during a network partition.
    /// Scaling does not change the version, so a deploy that states a number of replicas still overrides it.
    public var expectedVersion: Int?
    /// Builds the images of the services that have `build`. With nil, they use the image that was pushed last, or their registry's.
    public var builder: LocalBuilder?
    /// Builds a compose service that has both `image` and `build` even if its registry has the image.
    public var alwaysBuilds: Bool
    /// Another environment of the project, such as `staging`. The deploy uses the images that it is running, and builds nothing.
    public var promotesFrom: String?
    /// The services whose tags are looked up again, or `all`. The others keep their digests, except in an app file.
    public var pull: Set<String>
    /// The services to build and deploy, or none for the whole app.
    ///
    /// The others stay as they run, unless they share a changed secret or writable mount with these.
    public var services: Set<String>
    /// Whether the services that ``services`` depend on are deployed too.
    public var includesDependencies: Bool
    /// Whether a deploy of some ``services`` removes those that the project no longer has, as a deploy of the whole app does.
    public var removesOrphans: Bool
    /// Replaces the containers of ``services``, or of the whole app, even if nothing has changed.
    public var recreates: Bool
    /// Whether the deploy starts its services if they are stopped.
    public var startsStopped: Bool
    /// Numbers of replicas that replace the project's and any earlier scaling, by service.
    public var replicas: [String: Int]
    /// The kinds of risk that need no question.
    public var acceptedRisks: Set<DeployRisk.Kind>
    /// Lets a replica start on a new volume although an existing one would no longer be used.
    public var allowsEmptyVolumes: Bool
    /// Whether to back up the app first, and to refuse the deploy if that fails. With nil, the app is backed up if the
    /// cluster makes backups and a service with a volume gets a new image from a registry. A service that must stop first for
    /// a new image of your own gets a backup of only its volumes, whose failure is a warning.
    public var backsUp: Bool?
    /// What to do if a mounted file has changed on both sides; nil asks.
    public var onConflict: ConflictResolution?
    /// Whether to send the files that Git does not track, by the path of their writable mount. The cluster remembers the choice.
    public var untracked: [String: UntrackedFiles]
    /// Answers the questions that these options leave open.
    public var prompts: (any DeployPrompts)?
    /// A local directory that caches the hashes of mounted files, so that later deploys need not read unchanged files again.
    /// With nil, every deploy reads all of them.
    public var cacheDirectory: String?
    /// Whether a plan has the values that can be secret, such as variables, commands and labels, instead of `(secret)`.
    public var showsValues: Bool = false
    /// Behaves like the original `apps create`, which neither compares the app with its last version nor watches a new one.
    package var isOriginalCreate = false

    /// Whether to repeat the advice that an earlier deploy has given.
    package var repeatsAdvice = false

    /// Creates the options. The properties describe the parameters.
    public init(
        expectedVersion: Int? = nil,
        builder: LocalBuilder? = LocalBuilder(),
        alwaysBuilds: Bool = false,
        promotesFrom: String? = nil,
        pull: Set<String> = [],
        services: Set<String> = [],
        includesDependencies: Bool = true,
        removesOrphans: Bool = false,
        recreates: Bool = false,
        startsStopped: Bool = false,
        replicas: [String: Int] = [:],
        acceptedRisks: Set<DeployRisk.Kind> = [],
        allowsEmptyVolumes: Bool = false,
        backsUp: Bool? = nil,
        onConflict: ConflictResolution? = nil,
        untracked: [String: UntrackedFiles] = [:],
        prompts: (any DeployPrompts)? = nil,
        cacheDirectory: String? = nil
    ) {
        self.expectedVersion = expectedVersion
        self.builder = builder
        self.alwaysBuilds = alwaysBuilds
        self.promotesFrom = promotesFrom
        self.pull = pull
        self.services = services
        self.includesDependencies = includesDependencies
        self.removesOrphans = removesOrphans
        self.recreates = recreates
        self.startsStopped = startsStopped
        self.replicas = replicas
        self.acceptedRisks = acceptedRisks
        self.allowsEmptyVolumes = allowsEmptyVolumes
        self.backsUp = backsUp
        self.onConflict = onConflict
        self.untracked = untracked
        self.prompts = prompts
        self.cacheDirectory = cacheDirectory
    }
}

/// Asks the user the questions of a deploy. An error ends the deploy before anything has changed.
public protocol DeployPrompts: Sendable {
    /// Returns whether the deploy may go on.
    func accepts(_ risks: [DeployRisk]) async throws -> Bool
    /// Answers ``DeployQuestion/untrackedFiles(mount:details:)``; nil leaves it open.
    func untrackedFiles(in mount: String, details: String) async throws -> UntrackedFiles?
    /// Answers ``DeployQuestion/conflicts(mount:details:)``; nil leaves it open.
    func resolution(in mount: String, conflicts: [String]) async throws -> ConflictResolution?
}

/// A choice that a deploy leaves to the user. A mount is named by its path in the project.
public enum DeployQuestion: Sendable, Hashable {
    /// May the deploy take this risk? See ``DeployOptions/acceptedRisks``.
    case risk(DeployRisk)
    /// Are the untracked files local data? See ``DeployOptions/untracked``.
    case untrackedFiles(mount: String, details: String)
    /// Which version of these files wins? See ``DeployOptions/onConflict``.
    case conflicts(mount: String, details: [String])

    /// The sentences that describe the situation.
    public var details: [String] {
        switch self {
        case .risk(let risk): [risk.message]
        case .untrackedFiles(_, let details): [details]
        case .conflicts(_, let details): details
        }
    }
}

/// A deploy has changed nothing, because it has unanswered questions.
public struct DeployRefusal: LocalizedError, Sendable, Hashable, CustomStringConvertible {
    /// All of the questions.
    public var questions: [DeployQuestion]
    /// The questions, as text.
    public var description: String {
        questions.flatMap(\.details).joined(separator: "; ")
            + ". To deploy, set acceptedRisks, untracked or onConflict in DeployOptions"
    }
    /// The questions, as text.
    public var errorDescription: String? { description }

    /// Creates a value, as for a test.
    public init(questions: [DeployQuestion] = []) {
        self.questions = questions
    }
}

/// Gets the answers from the options or the user. It collects the open questions, so that one refusal can name them all.
struct DeployQuestions: Sendable {
    var options: DeployOptions
    let progress: ClusterClient.ProgressHandler
    private(set) var risks: [DeployRisk] = []
    private(set) var unanswered: [DeployQuestion] = []
    private(set) var confirmedCount = 0
    /// See `Provenance.advice`.
    var earlierAdvice: [String] = []
    private(set) var advice: Set<String> = []

    func note(_ text: String) async { await progress(.message(text)) }
    func warn(_ text: String) async { await progress(.warning(text)) }

    /// Gives advice, unless the last deploy did.
    mutating func advise(_ text: String, identity: String? = nil) async {
        let hash = String(fingerprint(of: identity ?? text).prefix(8))
        guard advice.count < Provenance.maximumCount, advice.insert(hash).inserted else { return }
        if options.repeatsAdvice || !earlierAdvice.contains(hash) { await note(text) }
    }

    /// Collects risks for ``confirmRisks()``.
    mutating func add(_ found: [DeployRisk]) { risks += found }

    mutating func add(_ kind: DeployRisk.Kind, of subject: String, _ message: String) {
        risks.append(DeployRisk(kind: kind, subject: subject, message: message))
    }

    /// The risks that the options do not accept, and that have not been put to the user.
    var openRisks: [DeployRisk] { risks.dropFirst(confirmedCount).filter { !options.acceptedRisks.contains($0.kind) } }

    /// Whether the options or the user have accepted a kind of risk.
    func accepts(_ kind: DeployRisk.Kind) -> Bool {
        options.acceptedRisks.contains(kind)
            || risks.prefix(confirmedCount).contains { $0.kind == kind && !unanswered.contains(.risk($0)) }
    }

    /// Asks about all risks at once.
    mutating func confirmRisks() async throws {
        let open = openRisks
        for risk in risks.dropFirst(confirmedCount) where !open.contains(risk) { await warn(risk.message) }
        confirmedCount = risks.count
        if !open.isEmpty, try await options.prompts?.accepts(open) != true { unanswered += open.map { .risk($0) } }
    }

    mutating func addUpload(of size: UInt64, from source: String) {
        guard size >= 1_000_000_000 else { return }
        add(.largeUpload, of: source, "this deploy would upload \(HumanSize.format(size)) from \(source)")
    }

    mutating func chooseUntracked(in source: String, situation: String) async throws -> UntrackedFiles {
        if let choice = try await options.prompts?.untrackedFiles(in: source, details: situation) { return choice }
        unanswered.append(.untrackedFiles(mount: source, details: situation))
        return .never
    }

    mutating func resolve(conflicts: [String], in source: String) async throws -> ConflictResolution {
        if let choice = options.onConflict {
            for conflict in conflicts { await warn(conflict) }
            return choice
        }
        if let choice = try await options.prompts?.resolution(in: source, conflicts: conflicts) { return choice }
        unanswered.append(.conflicts(mount: source, details: conflicts))
        return .skip
    }
}
