import FoundationEssentials
import StellarCore

/// Follows one run of restic: decides when to give up on it, and explains its failure.
///
/// Before version 0.17, restic's exit status does not say what went wrong, so this reads its messages.
struct ResticMonitor: Sendable {
    /// How long one request may keep failing. restic itself would retry for 15 minutes.
    static let retryLimit = Duration.seconds(45)
    /// How long restic may do nothing. Flushing a slow disk can take minutes.
    static let stallLimit = Duration.seconds(300)
    /// The same for a command that only opens the repository or lists its contents.
    static let openingLimit = Duration.seconds(45)
    /// Fewer bytes than this may be just retries and refreshed locks.
    private static let minimumTraffic: UInt64 = 256 << 10
    private static let maximumLines = 16
    private static let maximumRequests = 256
    private static let maximumDetail = 600

    private struct Cause {
        var code: StellarError.Code
        /// Parts of restic's messages, in lower case.
        var signs: [String]
        var problem, remedy: String

        func error(_ detail: String) -> StellarError {
            StellarError(code, "\(problem) (\(detail)); \(remedy)")
        }
    }

    /// The first match counts.
    private static let causes = [
        Cause(
            code: .permissionDenied,
            signs: ["fatal: wrong password"],
            problem: "wrong password for the backups",
            remedy: "use the password that was printed when these backups were first set up"
        ),
        Cause(
            code: .aborted,
            signs: ["repository is already locked"],
            problem: "the backups are locked by another operation",
            remedy: "try again later; the lock of a lost node expires after 30 minutes"
        ),
        Cause(
            code: .failedPrecondition,
            signs: ["unsupported repository version"],
            problem: "this node's restic is too old for the backups",
            remedy: "install restic 0.14 or later as /usr/local/bin/restic"
        ),
        Cause(
            code: .resourceExhausted,
            signs: ["no space left", "quota exceeded", "cap exceeded", "minimum free", "insufficient storage"],
            problem: "the backup storage or this node's disk is full",
            remedy: "free some space"
        ),
        Cause(
            code: .resourceExhausted,
            signs: ["out of memory", "cannot allocate memory"],
            problem: "restic ran out of memory",
            remedy: "give the node more memory"
        ),
        Cause(
            code: .permissionDenied,
            signs: ["x509: "],
            problem: "the backup storage's certificate is not trusted",
            remedy: "check the host name, or pass the CA certificate with --s3-ca"
        ),
        Cause(
            code: .permissionDenied,
            signs: ["access denied", "access key", "request signature", "permission denied", "read-only file system"],
            problem: "the backup storage denied access",
            remedy: "check that the credentials may read, write and delete there"
        ),
        Cause(
            code: .unavailable,
            signs: ["dial tcp", "connection reset", "connection lost", "i/o timeout", "service unavailable"],
            problem: "cannot reach the backup storage",
            remedy: "check the server and the network"
        ),
        Cause(
            code: .notFound,
            signs: ["unable to open config file"],
            problem: "the location has no backups",
            remedy: "check the location, and that a directory is mounted on every node"
        ),
        damage,
    ]
    private static let damage = Cause(
        code: .dataLoss,
        signs: [
            "ciphertext verification", "repository contains errors", "invalid data returned", "does not match",
            "not found in repository", "not found in index", "is damaged", "file is too short",
        ],
        problem: "the stored backups are damaged",
        remedy: "try another backup, and set up a new location with \(Remedy("backups", "setup"))"
    )

    /// The first and the last error messages, without those about retries.
    private(set) var lines: [String] = []
    /// Whether restic reported an error and carried on. Old versions then exit with status 0.
    private(set) var hasIgnoredErrors = false
    private var firstFailures: [String: Duration] = [:]
    private var activity: (time: Duration, bytes: UInt64) = (.zero, 0)
    private let secrets: [String]

    /// - Parameter secrets: text to hide, in case a server repeats it.
    init(hiding secrets: [String]) { self.secrets = secrets }

    /// Takes an error message. Times count from restic's start. Throws if restic should be stopped.
    mutating func read(_ message: String, at time: Duration) throws(StellarError) {
        let line = secrets.reduce(Self.text(of: message)) { $0.replacing($1, with: "***") }
        let request = String(line.prefix { $0 != ")" })
        // Messages about files can contain any text, but do not start like this.
        guard ["Save(", "Load(", "Stat(", "List(", "Remove("].contains(where: { line.starts(with: $0) }) else {
            if lines.count == Self.maximumLines { lines.remove(at: Self.maximumLines / 2) }
            lines.append(line)
            if line.lowercased().starts(with: "ignoring ") || line.starts(with: "could not load snapshot") {
                hasIgnoredErrors = true
            }
            return
        }
        guard line.contains("retrying after") else { return firstFailures[request] = nil }
        let error = Self.error(from: [line], otherwise: .unavailable)
        if [.permissionDenied, .resourceExhausted].contains(error.code) { throw error }
        // Old versions retry each missing or damaged file for a minute.
        if request.starts(with: "Load(<data/"), firstFailures[request] != nil,
            error.code == .dataLoss || Self.isAboutMissingFile(line)
                || lines.contains(where: { $0.contains("unexpected file size") })
        {
            throw Self.damage.error(Self.detail(of: [line]))
        }
        if firstFailures.count == Self.maximumRequests { firstFailures = [:] }
        let first = firstFailures[request] ?? time
        firstFailures[request] = first
        if time - first >= Self.retryLimit { throw error }
    }

    /// Records that restic has made progress, or is waiting for the daemon.
    mutating func advance(at time: Duration) { activity.time = time }

    /// Takes the bytes that restic has read and written so far. Throws if it has stalled for `limit`.
    mutating func measure(_ bytes: UInt64, at time: Duration, limit: Duration) throws(StellarError) {
        if bytes > activity.bytes, bytes - activity.bytes >= Self.minimumTraffic { activity = (time, bytes) }
        guard time - activity.time >= limit else { return }
        let problem = "the backup storage has not responded for \(limit.components.seconds) seconds"
        throw StellarError(.unavailable, "\(problem); check the server and the network")
    }

    var failure: StellarError { Self.error(from: lines, otherwise: .internalError) }
    var detail: String { Self.detail(of: lines) }

    /// Since version 0.18, restic reports a fatal error as JSON.
    private static func text(of message: String) -> String {
        struct ExitError: Decodable { var message: String }
        guard message.hasPrefix(#"{"message_type":"exit_error""#) else { return message }
        let error = try? JSONDecoder().decode(ExitError.self, from: Data(message.utf8))
        return error?.message.replacing("\n", with: " ") ?? message
    }

    private static func isAboutMissingFile(_ text: String) -> Bool {
        text.contains("does not exist") || text.contains("no such file")
    }

    private static func detail(of lines: [String]) -> String {
        let chosen = lines.prefix(1) + lines.dropFirst().filter { $0.contains("Fatal: ") }.suffix(1)
        return "restic: " + chosen.map { $0.prefix(maximumDetail) }.joined(separator: "; ")
    }

    private static func error(from lines: [String], otherwise code: StellarError.Code) -> StellarError {
        let text = lines.joined(separator: "\n").lowercased()
        // The config file can fail to open for many other reasons.
        let cause = causes.first {
            $0.signs.contains { text.contains($0) } && ($0.code != .notFound || isAboutMissingFile(text))
        }
        guard let cause else {
            return StellarError(code, "\(detail(of: lines)); check that the backup storage works and has free space")
        }
        return cause.error(detail(of: lines))
    }
}
