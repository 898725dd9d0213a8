/// Decides which password checks run, so that guessing cannot use up a node's CPU.
///
/// A client that has once sent a correct password needs no further check. Other clients do, even with the same password, or they
/// could test guesses against the remembered ones at no cost.
struct PasswordQueue {
    typealias RequestID = Int

    /// A password, from one client, for one account.
    struct Attempt: Sendable, Hashable {
        /// An IPv4 address or an IPv6 /64.
        var client: String
        /// An IPv4 address or an IPv6 /48. It may belong to one attacker, or to many households.
        var customer: String
        var password: [UInt8]
        /// The account's bcrypt hash.
        var hash: [UInt8]
        /// Identifies the site's accounts.
        var site: [UInt8] = []
        /// An unknown user is checked against another account's hash, so that the delay does not reveal which users exist.
        var isKnownUser = true
    }

    enum Verdict: Sendable, Hashable {
        case correct, wrong, busy
    }

    enum Effect: Sendable, Hashable {
        case check(Attempt)
        case respond(RequestID, Verdict)
    }

    /// These count running and waiting checks. At the highest cost that an app may choose, one takes about a second.
    static let maximumChecks = 32
    static let maximumChecksPerSite = 12
    static let maximumChecksPerClient = 3
    private static let maximumRemembered = 10_000

    private let parallelism: Int
    private var running: Set<Attempt> = []
    private var waiting: [Attempt] = []
    /// A page's requests arrive together, and share one check.
    private var requests: [Attempt: Set<RequestID>] = [:]
    private var correct: Set<Attempt> = []

    init(parallelism: Int) { self.parallelism = parallelism }

    mutating func request(_ id: RequestID, _ attempt: Attempt) -> [Effect] {
        if correct.contains(attempt) { return [.respond(id, .correct)] }
        if requests[attempt] == nil {
            guard requests.count < Self.maximumChecks,
                requests.keys.count(where: { $0.site == attempt.site }) < Self.maximumChecksPerSite,
                requests.keys.count(where: { $0.customer == attempt.customer }) < Self.maximumChecksPerClient
            else { return [.respond(id, .busy)] }
            waiting.append(attempt)
        }
        requests[attempt, default: []].insert(id)
        return startChecks()
    }

    /// Forgets a request whose client has left. A check that has begun keeps its place until it ends.
    mutating func cancel(_ id: RequestID, _ attempt: Attempt) {
        requests[attempt]?.remove(id)
        guard requests[attempt]?.isEmpty == true, !running.contains(attempt) else { return }
        requests[attempt] = nil
        waiting.removeAll { $0 == attempt }
    }

    mutating func checked(_ attempt: Attempt, matches: Bool) -> [Effect] {
        running.remove(attempt)
        let isCorrect = matches && attempt.isKnownUser
        if isCorrect {
            if correct.count >= Self.maximumRemembered { correct.removeFirst() }
            correct.insert(attempt)
        }
        let ids = requests.removeValue(forKey: attempt) ?? []
        return ids.sorted().map { .respond($0, isCorrect ? .correct : .wrong) } + startChecks()
    }

    private mutating func startChecks() -> [Effect] {
        let next = Array(waiting.prefix(parallelism - running.count))
        waiting.removeFirst(next.count)
        running.formUnion(next)
        return next.map { .check($0) }
    }
}
