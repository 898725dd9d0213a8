import StellarAgent
import StellarCore
import StellarOrchestrator
import StellarPlanning
import StellarState

/// One of the `sctl volumes` commands, other than `move`.
enum OperatorCommand: Sendable, Hashable {
    case copy(String, to: String)
    case promote(String, node: String?)
    case reset(String, node: String?)
    case delete(String, node: String?)
    case undelete(String)
    case rename(String, to: String)

    /// Whether the current task carries out a command that may replace or delete data. Simulated calls pass this on.
    @TaskLocal static var isRunning = false

    /// Runs the command, and confirms it as `--yes` does.
    func run(with commands: VolumeCommands) async throws {
        let mayReplaceData = if case .copy = self { false } else { true }
        try await Self.$isRunning.withValue(mayReplaceData) {
            switch self {
            case .copy(let name, let node): _ = try await commands.copy(name, to: node) { _ in }
            case .promote(let name, let node): _ = try await commands.promote(name, on: node, isConfirmed: true)
            case .reset(let name, let node): _ = try await commands.reset(name, on: node, isConfirmed: true)
            case .delete(let name, let node): _ = try await commands.delete(name, on: node)
            case .undelete(let name): _ = try await commands.undelete(name, item: nil, isConfirmed: true)
            case .rename(let name, let new): _ = try await commands.rename(name, to: new)
            }
        }
    }

    /// The volume that may no longer exist afterwards.
    var removedVolume: VolumeID? {
        switch self {
        case .delete(let name, _), .rename(let name, _): VolumeID(name)
        case .copy, .promote, .reset, .undelete: nil
        }
    }
}

extension ClusterSimulation {
    /// Acts as an operator who sees that a replica is waiting for a volume, and runs one of the commands that its status suggests.
    func followVolumeAdvice() {
        guard ledger.pending.isEmpty, let daemon = lives[0]?.daemon else { return }
        for (name, desired) in daemon.reconciler.cache.current.apps.sorted(by: { $0.key < $1.key }) {
            for (replica, _) in desired.volumeUsers {
                guard let node = desired.assignment[replica],
                    let message = daemon.store.get(NestedKey(node, replica), from: Tables.replicas)?.reason
                else { continue }
                var suggestions = Remedy.all(in: message).filter { $0.arguments.first == "volumes" }
                guard !suggestions.isEmpty else { continue }
                // If the last command was refused, its error may say what to do first.
                if case .failed(let error) = ledger.commands.last(where: { $0.app == name })?.outcome {
                    suggestions += Remedy.all(in: error.message).filter { $0.arguments.first == "volumes" }
                }
                let choice = suggestions[Int(draw() % UInt64(suggestions.count))]
                let kind = CommandLedger.Command.Kind(choice) { self.node(Int(draw() % UInt64(count))).id }
                guard let kind else { continue }
                give(kind, about: name, on: Int(draw() % UInt64(count)))
                break
            }
        }
    }
}

extension CommandLedger.Command.Kind {
    /// Reads a remedy that changes a volume. `anyNode` fills in the placeholder `NODE`.
    init?(_ remedy: Remedy, anyNode: () -> String) {
        let words = Array(remedy.arguments.dropFirst().prefix(4))
        guard remedy.arguments.first == "volumes", words.count >= 2 else { return nil }
        var node = words.count == 4 && words[2].hasPrefix("--") ? words[3] : nil
        if node == "NODE" { node = anyNode() }
        switch words[0] {
        case "promote": self = .volume(.promote(words[1], node: node))
        case "reset": self = .volume(.reset(words[1], node: node))
        case "delete": self = .volume(.delete(words[1], node: node))
        case "undelete": self = .volume(.undelete(words[1]))
        case "move":
            guard let node else { return nil }
            self = .move(words[1], to: node)
        default: return nil
        }
    }
}
