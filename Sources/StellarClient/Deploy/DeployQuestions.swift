public import StellarCore
public import StellarPlatform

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
