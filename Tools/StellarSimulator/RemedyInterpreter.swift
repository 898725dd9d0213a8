import StellarAPI
import StellarAgent
import StellarBackup
import StellarCore
import StellarDaemon
import StellarOrchestrator
import StellarPlanning
import StellarState
import StellarStore
import Synchronization

/// Carries out one ``Remedy`` on a simulated daemon as `sctl` would, and answers yes to each question.
final class RemedyInterpreter: Sendable {
    struct Outcome {
        /// The notes, warnings and error that the operator was shown.
        var messages: [String] = []
        var error: StellarError?
        /// Whether the command saved a new version, or started a replica.
        var hasBegun = false
        /// Whether the operator had to accept a risk to the data.
        var wasAsked = false

        var isRefused: Bool { error != nil && !hasBegun }
        var remedies: [Remedy] { messages.flatMap(Remedy.all) }
    }

    private struct UnknownRemedy: Error {}

    /// Commands that only read, and `node remove`, which needs the API that simulated daemons lack. Only `why` is run.
    private static let inert = [
        ["why"], ["logs"], ["history"], ["top"], ["cluster", "health"], ["node", "list"], ["volumes", "list"],
        ["backups", "list"], ["proxy", "list"], ["proxy", "list", "--certs"], ["node", "remove", "--gone"],
    ]

    private let project: App
    private let daemon: SimulatedDaemon
    private let backups: BackupCoordinator
    private let outcome = Mutex(Outcome())

    private init(project: App, daemon: SimulatedDaemon, backups: BackupCoordinator) {
        self.project = project
        self.daemon = daemon
        self.backups = backups
    }

    /// Whether following a remedy leaves the simulated cluster as it is.
    static func isInert(_ remedy: Remedy) -> Bool { inert.contains { remedy.arguments.starts(with: $0) } }

    /// - Parameter project: the app that `sctl deploy` finds in its directory.
    /// - Throws: ``OperatorTerminal/Violation`` if the remedy is unknown, so that new advice cannot go untested.
    static func follow(_ remedy: Remedy, in project: App, at terminal: OperatorTerminal) throws -> Outcome {
        let result = try terminal.run(nil, isCoordinated: true) { daemon, backups -> Outcome? in
            try await RemedyInterpreter(project: project, daemon: daemon, backups: backups).outcome(of: remedy)
        }
        guard let outcome = try result.get() else {
            throw OperatorTerminal.Violation(text: "the simulated operator does not know \(remedy)")
        }
        terminal.history += ["$ \(remedy.commandLine())"] + outcome.messages.map { "    \($0)" }
        return outcome
    }

    private var latestCommand: AppVersion.Write? { daemon.reconciler.cache.current.versions[project.name]?.command }

    /// - Returns: nil if the remedy is unknown.
    private func outcome(of remedy: Remedy) async throws -> Outcome? {
        _ = await daemon.apps.commands.latest(project.name)
        let earlier = latestCommand
        do { try await perform(remedy) } catch is UnknownRemedy { return nil } catch {
            let error = StellarError(of: error)
            show(error.message)
            outcome.withLock { $0.error = error }
        }
        if latestCommand != earlier { outcome.withLock { $0.hasBegun = true } }
        return outcome.withLock { $0 }
    }

    private func perform(_ remedy: Remedy) async throws {
        let words = remedy.arguments
        let name = words.dropFirst().first ?? ""
        switch (words.first, Array(words.dropFirst(2))) {
        case ("why", _): try await daemon.view.why(name, isVerbose: words.contains("--verbose")).forEach(show)
        case ("deploy", []):
            try await run(.deploy(project, extent: name.isEmpty ? nil : DeployExtent(services: [name])))
        case ("rollback", []): try await run(daemon.apps.rollbacks.command(for: name, to: ""))
        case ("rollback", ["--with-data"]): try await restore(name) { $0.beforeDeploy = true }
        case ("start", []): try await run(.start(name))
        case ("stop", []): try await run(.stop(name))
        // `sctl rm` does not ask about an app that it was given by name.
        case ("rm", []): try await run(.delete(name))
        case ("restart", []): try await daemon.apps.restarts.restart(name) { self.report($0) }
        case ("scale", let rest):
            guard rest.count == 1, let count = Int(rest[0]) else { throw UnknownRemedy() }
            try await run(.scale(name, replicas: count))
        case ("backups", let rest) where name == "restore" && !rest.isEmpty:
            switch Array(rest.dropFirst()) {
            case []: try await restore(rest[0]) { _ in }
            case ["--undo"]: try await restore(rest[0]) { $0.undo = true }
            case ["--at", rest[rest.count - 1]]:
                // For the placeholder, choose the oldest backup.
                let id = rest[2] == "ID" ? try await backups.list().backups.first?.id : rest[2]
                try await restore(rest[0]) { $0.at = id ?? rest[2] }
            default: throw UnknownRemedy()
            }
        case _ where Self.isInert(remedy): break
        default:
            switch CommandLedger.Command.Kind(remedy, anyNode: { daemon.store.node }) {
            case .move(let volume, let node)?: _ = try await daemon.apps.volumes.move(volume, to: node) { _ in }
            case .volume(let command)?:
                outcome.withLock { $0.wasAsked = command.removedVolume == nil }
                try await command.run(with: daemon.apps.volumes)
            default: throw UnknownRemedy()
            }
        }
    }

    private func run(_ command: AppCommand) async throws {
        var request = ChangeRequest(command)
        if case .deploy = command { request.watchesStartup = true }
        if case .rollback = command, let risk = try await daemon.apps.commands.dryRun(request).migrationRisk {
            show(risk)
            outcome.withLock { $0.wasAsked = true }
            request.allowsMigratedData = true
        }
        try await daemon.apps.commands.run(request) { self.report($0) }
    }

    private func restore(_ name: String, _ configure: (inout BackupRestoreRequest) -> Void) async throws {
        var request = BackupRestoreRequest()
        request.name = name
        configure(&request)
        let planned = Mutex(BackupRestoreSummary())
        try await backups.planRestore(request) { event in if event.hasPlan { planned.withLock { $0 = event.plan } } }
        let plan = planned.withLock { $0 }
        (plan.changes + plan.warnings).forEach(show)
        if !request.undo, plan.backsUpFirst, plan.notBackedUp.isEmpty {
            show("To undo it: \(Remedy("backups", "restore", project.name, "--undo"))")
        }
        outcome.withLock { $0.wasAsked = plan.discardsWrites }
        request.at = plan.backup
        request.beforeDeploy = false
        try await backups.restore(request) { if !$0.warning.isEmpty { self.show($0.warning) } }
    }

    private func show(_ message: String) { outcome.withLock { $0.messages.append(message) } }

    private func report(_ progress: CommandProgress) {
        switch progress {
        case .note(let text), .warning(let text), .portChange(let text): show(text)
        case .replica(let event) where [.creating, .starting].contains(event.state):
            outcome.withLock { $0.hasBegun = true }
        case .url, .live, .replica: break
        }
    }
}
