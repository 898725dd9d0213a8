import StellarCore
import StellarPlanning
import StellarState
import StellarStore
import StellarSystem
import Synchronization

/// The time in which one command has its app's lock on this node. It detects when a newer command supersedes this one.
final class CommandTurn: Sendable {
    /// How long a command runs before it is written to the store as pending. Faster commands skip that write.
    private static let publishDelay: Duration = .milliseconds(200)

    let admission: Admission
    private let context: OrchestratorContext
    private let queue: CommandQueue
    /// The app's latest command when this one began.
    private let start: Mutex<AppVersion.Write?> = Mutex(nil)
    private let begun: (stream: AsyncStream<AppCommand>, continuation: AsyncStream<AppCommand>.Continuation)

    init(_ admission: Admission, context: OrchestratorContext, queue: CommandQueue) {
        self.admission = admission
        self.context = context
        self.queue = queue
        begun = AsyncStream.makeStream(of: AppCommand.self, bufferingPolicy: .bufferingNewest(1))
    }

    private var app: String { admission.ticket.app }
    /// The key of this node's ``PendingCommand`` for the app.
    var key: NestedKey<String> { NestedKey(context.node.id, app) }

    /// Marks the start of the steps that can be slow. The command's files must be stored by now, because those of a pending
    /// command count as being in use.
    func begin(_ command: AppCommand) throws {
        // A delete has no such steps.
        if case .delete = command { return }
        let latest: AppVersion.Write? = context.cache.current.versions[app]?.command
        start.withLock { $0 = latest }
        try queue.begin(admission.ticket)
        begun.continuation.yield(command)
    }

    /// Stores the command as pending if it has written no revision within ``publishDelay`` of its beginning.
    func publishIfSlow() async {
        guard let command = await begun.stream.first(where: { @Sendable _ in true }),
            (try? await context.clock.sleep(for: Self.publishDelay)) != nil,
            context.cache.current.versions[app]?.command == start.withLock({ $0 })
        else { return }
        queue.markSlow(admission.ticket)
        _ = try? await context.store.write([PendingCommand.table.put(command, at: key)])
    }

    /// Throws if the command must not write its revision any more.
    ///
    /// A delete supersedes every command. A deploy replaces the whole spec, so any later command but an override supersedes it.
    /// The other commands are simply applied to the newer state.
    ///
    /// - Parameter peers: the nodes whose pending deploys count too.
    func checkNotSuperseded(peers: [String] = []) throws {
        let cache: AppCache = context.cache.current
        let start: AppVersion.Write? = self.start.withLock { $0 }
        let own: PendingCommand? = context.store.row(key, in: PendingCommand.table).map(PendingCommand.init)
        // A record that is older than `start` belongs to an earlier command, which a crash interrupted.
        let deploy: PendingCommand? = own.flatMap { $0.command.isDeploy && $0.write >= start ?? $0.write ? $0 : nil }
        if let latest = cache.versions[app]?.command,
            latest != start && cache.apps[app] == nil || deploy?.isObsolete(in: cache) == true
        {
            throw AppError.superseded(app, by: latest, in: cache)
        }
        if let deploy, let other = context.store.pendingCommands(on: peers, cache)[app], other.command.isDeploy,
            other.write > deploy.write
        {
            throw AppError.superseded(app, by: other.write, summary: other.command.summary(given: nil))
        }
    }

    /// Runs a slow step without effect on the desired state, such as an image pull. Cancels it and throws as soon as a newer
    /// command supersedes this one.
    func unlessSuperseded<Value: Sendable>(_ step: @escaping @Sendable () async throws -> Value) async throws -> Value {
        let changes: AppFeed = context.cache.changes()
        return try await queue.slowSteps.run(app, isEndedAs: "superseded by a newer command for \(app)") {
            try await race(step) {
                for await names in changes where names.contains(self.app) { try self.checkNotSuperseded() }
                throw CancellationError()
            }
        }
    }
}
