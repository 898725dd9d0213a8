import StellarCore
import StellarOrchestrator
import StellarPlanning
import StellarStore

/// Records the commands that clients sent, their outcomes, and the invariants that the run violated.
struct CommandLedger {
    /// A command that a client sent for one app.
    struct Command {
        enum Kind {
            case create(App)
            case scale(service: String, replicas: Int)
            case delete
            case restart
            case rollback
            case stop
            case start
            /// Moves the volumes that a name stands for.
            case move(String, to: String)
            case volume(OperatorCommand)
        }

        enum Outcome {
            case pending
            /// The command succeeded. The value is the version that it wrote, or nil if it wrote no revision.
            case acknowledged(AppVersion.Write?)
            case failed(AppError)
            /// The daemon crashed while it was running the command.
            case unknown
        }

        var app: String
        var kind: Kind
        var node: Int
        var time: Int64
        var outcome = Outcome.pending
        /// When the outcome was reported to the client.
        var endTime = Int64.max
        /// How its rollout ended, if the client was told.
        var report: RolloutReport?
        /// Whether the command's record was lost with the only disk that held it.
        var isGone = false
        /// Whether its node has lost its disk since, or got an older one, so that the outcome's record may be gone.
        var hasLostDisk = false
        /// The overrides that the command wrote.
        var entries: [StoreEntry] = []
        /// When the app that the command changed was created.
        var appCreatedAt: Int64?

        /// Whether the command writes overrides instead of a revision.
        var isOverride: Bool {
            switch kind {
            case .scale, .stop, .start: true
            case .create, .delete, .restart, .rollback, .move, .volume: false
            }
        }

        /// Whether this command may have left the app deleted.
        ///
        /// - Parameter newest: The newest acknowledged version that must survive.
        func mayHaveDeleted(_ newest: AppVersion.Write?) -> Bool {
            guard version == nil || version == newest else { return false }
            switch kind {
            case .delete: return true
            case .create: return version == nil
            case .scale, .restart, .rollback, .stop, .start, .move, .volume: return false
            }
        }

        /// Whether this command, rather than an automatic rollback, may be the reason why `earlier` no longer applies.
        func mayHaveReplaced(_ earlier: Command) -> Bool {
            if isOverride { return false }
            if let version, let other = earlier.version, version >= other { return version != other }
            if case .failed(let error) = outcome, error.outcome == .rolledBack, case .create = kind {
                return hasLostDisk
            }
            return endTime >= earlier.time || hasLostDisk
        }

        var isAcknowledged: Bool { if case .acknowledged = outcome { true } else { false } }

        /// The version that the command wrote, or nil if it was not acknowledged or wrote no revision.
        var version: AppVersion.Write? {
            if case .acknowledged(let version) = outcome { version } else { nil }
        }

        /// A summary of the command and its outcome, for failure reports.
        var description: String {
            let what =
                switch kind {
                case .create(let app):
                    "create \(app.services.map { "\($0.name) x \($0.replicas) of \($0.image)\($0.node.map { " on " + $0 } ?? "")" })"
                case .scale(let service, let replicas): "scale \(service) to \(replicas)"
                case .delete: "delete"
                case .restart: "restart"
                case .rollback: "rollback"
                case .stop: "stop"
                case .start: "start"
                case .move(let name, let node): "move \(name) to \(node)"
                case .volume(let command): "\(command)"
                }
            let end =
                switch outcome {
                case .pending: "is in progress"
                case .acknowledged(let version): "was acknowledged\(version.map { " as \($0.short)" } ?? "")"
                case .failed(let error): "failed: \(error.message)"
                case .unknown: "has no outcome"
                }
            return
                "\(Double(time / 1_000_000) / 1000) s, node \(node): \(what) \(end)\(isGone ? ", and its disk is gone" : "")"
        }

        /// Whether this command could have produced the given state of the app. A nil `desired` means deleted.
        func explains(_ desired: DesiredApp?, _ version: AppVersion.Write) -> Bool {
            // After a failure, the services can come from an earlier command, so the versions need not match.
            let hasFailed = desired?.failure != nil
            if case .acknowledged(let own) = outcome, own != version, !hasFailed { return false }
            switch (kind, desired) {
            case (.create(let app), let desired?):
                // A stop mixes the services of several commands; `gave` checks each.
                if desired.release.stop != nil { return true }
                // Compare only images, because `sctl rollback` keeps the app's current replica counts.
                if hasFailed { return desired.app.services.map(\.image) == app.services.map(\.image) }
                return desired.release.app.services.map(Shape.init) == app.services.map(Shape.init)
            // A failed create deletes the app again if none of its replicas ever ran.
            case (.create, nil): return self.version == nil
            case (.rollback, let desired?): return desired.command.hasPrefix("rollback")
            case (.delete, nil): return true
            default: return false
            }
        }
    }

    /// The state in which a command's rollout ended.
    struct RolloutReport: Equatable {
        var command: AppVersion.Write
        var revision: String
        var ending: DeployFailure.Ending?

        init(_ desired: DesiredApp, command: AppVersion.Write) {
            self.command = command
            revision = desired.release.hash
            ending = desired.lastFailure?.ending
        }

        var isRollback: Bool { ending == .rolledBack }
    }

    /// The fields of a service that are compared to match a record with a create command.
    private struct Shape: Equatable {
        var name: String
        var image: String
        var replicas: Int

        init(_ service: Service) {
            (name, image, replicas) = (service.name, service.image, service.isGlobal ? 0 : service.replicas)
        }
    }

    /// A violated invariant.
    struct Violation: Hashable, CustomStringConvertible {
        enum Rule: String, CaseIterable {
            case start = "a daemon does not start"
            case different = "the stores of connected nodes differ"
            case cache = "an app cache differs from its store"
            case lost = "an acknowledged command is lost"
            case reversed = "an automatic action reversed an outcome that was reported to a user"
            case foreign = "a record does not result from any command"
            case missing = "a replica that should be running is not"
            case surplus = "an unexpected container exists"
            case leak = "a resource leaked on a host"
            case address = "two containers have the same address"
            case why = "sctl why contradicts the state"
            case stuck = "a command never finishes"
            case twice = "a replica with availability: once runs twice"
            case unhealed = "a replica of a failed node is not rescheduled in time"
            case restless = "a replica moves twice for one failure, or without one"
            case staleData = "a replica runs on empty or older data"
            case lostWrite = "an acknowledged write is lost"
            case tornCopy = "a copy was made of data that was changing"
            case unexpected = "an app is not as its operator expects"
            case standby = "a standby copy is not updated"
        }

        var rule: Rule
        var time: Int64
        var detail: String

        var description: String { "\(rule.rawValue): at \(Double(time / 1_000_000) / 1000) s, \(detail)" }
    }

    private(set) var commands: [Command] = []
    private(set) var violations: [Violation] = []

    /// The faults that were injected, for failure reports.
    private var notes: [(time: Int64, app: String, text: String)] = []
    /// Whether a node's database was lost or replaced with an older copy.
    private(set) var hasLostRecords = false

    private static let maximumViolations = 20

    mutating func add(_ rule: Violation.Rule, at time: Int64, _ detail: String) {
        guard violations.count < Self.maximumViolations else { return }
        violations.append(Violation(rule: rule, time: time, detail: detail))
    }

    mutating func add(_ found: [Violation]) {
        for violation in found { add(violation.rule, at: violation.time, violation.detail) }
    }

    mutating func note(_ text: String, at time: Int64, app: String) {
        notes.append((time, app, "\(Double(time / 1_000_000) / 1000) s, \(text)"))
    }

    /// Records a new command and returns its index.
    mutating func begin(_ command: Command) -> Int {
        commands.append(command)
        return commands.count - 1
    }

    mutating func end(_ number: Int, _ outcome: Command.Outcome, at time: Int64 = .max, report: RolloutReport? = nil) {
        guard case .pending = commands[number].outcome else { return }
        commands[number].outcome = outcome
        commands[number].endTime = time
        commands[number].report = report
    }

    /// Notes the overrides that a command has written.
    mutating func noteOverrides(_ entries: [StoreEntry], of number: Int, appCreatedAt: Int64?) {
        commands[number].entries = entries
        commands[number].appCreatedAt = appCreatedAt
    }

    mutating func crashed(_ node: Int) {
        for number in commands.indices where commands[number].node == node { end(number, .unknown) }
    }

    /// Records that a node's disk was lost or replaced with an older copy.
    ///
    /// `isHeld` returns whether another disk has the version that a command wrote, or a newer one.
    mutating func lostDisk(of node: Int, isHeld: (Command, AppVersion.Write) -> Bool) {
        hasLostRecords = true
        for number in commands.indices where commands[number].node == node { commands[number].hasLostDisk = true }
        for number in commands.indices {
            guard let version = commands[number].version, !isHeld(commands[number], version) else { continue }
            commands[number].isGone = true
        }
    }

    /// Whether each service's image and replica count were requested by some command. They may come from two different
    /// commands, because a rollback can combine them.
    func gave(_ app: App) -> Bool {
        let kinds = commands.filter { $0.app == app.name }.map(\.kind)
        let created = kinds.flatMap { kind -> [Shape] in
            if case .create(let app) = kind { app.services.map(Shape.init) } else { [] }
        }
        return app.services.map(Shape.init).allSatisfy { shape in
            let own = created.filter { $0.name == shape.name }
            let isScaled = kinds.contains {
                switch $0 {
                case .scale(shape.name, shape.replicas): true
                case .stop: shape.replicas == 0
                default: false
                }
            }
            // A stop can put the digest into an image name.
            return own.contains { shape.image.hasPrefix($0.image) }
                && (isScaled || own.contains { $0.replicas == shape.replicas })
        }
    }

    /// Describes each outcome that was reported to a user but that the app's final state contradicts, unless a later
    /// command explains the difference.
    ///
    /// Outcomes from a node that later lost its disk are left out, because their records may be gone.
    func reversals(in desired: DesiredApp, command latest: AppVersion.Write) -> [String] {
        let all = commands.filter { $0.app == desired.app.name }
        let final = RolloutReport(desired, command: latest)
        // A rollback gives way to a deploy that succeeded without its knowledge; see `AppRecords`.
        // That deploy's daemon may have crashed just before it could answer.
        let isCorrected =
            final.isRollback
            && all.contains { command in
                guard case .unknown = command.outcome, case .create(let app) = command.kind else {
                    return command.isAcknowledged && command.report?.revision == final.revision
                }
                return app.services.map(Shape.init) == desired.release.app.services.map(Shape.init)
            }
        var reversed = all.filter {
            $0.report?.command == latest && $0.report != final && !(isCorrected && $0.report?.isRollback == true)
        }
        // A deploy that is rolled back must not take an earlier, successful one with it.
        let deploys = all.filter { if case .create = $0.kind { !$0.isGone } else { false } }
        if final.isRollback,
            let version = deploys.compactMap(\.version).max(),
            let deploy = deploys.first(where: { $0.version == version }), case .create(let app) = deploy.kind,
            app.services.map(\.image) != desired.app.services.map(\.image),
            !all.contains(where: { $0.mayHaveReplaced(deploy) })
        {
            reversed.append(deploy)
        }
        let moves = all.filter { if case .move = $0.kind { true } else { false } }
        if let move = moves.last, case .move(let name, let node) = move.kind, case .acknowledged = move.outcome {
            // A move that failed may still complete, and an operator may have chosen another primary.
            let isExplained = all.contains { other in
                switch other.kind {
                case .move: other.time < move.time && (other.endTime >= move.time || !other.isAcknowledged)
                case .volume: other.endTime >= move.time || !other.isAcknowledged
                default: false
                }
            }
            let home = VolumeID(name).flatMap(desired.volumes.primary)?.node
            if !isExplained, home ?? node != node { reversed.append(move) }
        }
        return reversed.filter { !$0.hasLostDisk }.map(\.description)
    }

    var acknowledged: Int { commands.count { $0.version != nil } }
    var interrupted: Int { commands.count { if case .unknown = $0.outcome { true } else { false } } }
    var gone: Int { commands.count(where: \.isGone) }
    var pending: [Command] { commands.filter { if case .pending = $0.outcome { true } else { false } } }
    /// Returns the faults, and the commands for an app with their outcomes, one per line.
    func history(of app: String) -> String {
        let lines =
            notes.filter { $0.app == app }.map { ($0.time, $0.text) }
            + commands.filter { $0.app == app }.map { ($0.time, $0.description) }
        return lines.sorted { $0.0 < $1.0 }.map { "\n      " + $0.1 }.joined()
    }

    var apps: [String] { Set(commands.map(\.app)).sorted() }
}

extension AppVersion {
    var short: String { "\(command.short), status \(status?.short ?? "none"), placements \(placements)" }
}

extension AppVersion.Write {
    /// A compact description, such as `1770000012345.0 of n1`.
    var short: String { "\(stamp.milliseconds).\(stamp.counter) of \(origin)" }
}
