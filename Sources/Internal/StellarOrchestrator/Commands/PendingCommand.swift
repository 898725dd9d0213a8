import StellarCore
package import StellarState
import StellarStore
import StellarSystem
import Synchronization

/// A command that is still pulling images and has not written its revision yet.
///
/// The node that runs it publishes this record, so that other nodes can show and cancel the command, and so that the node can
/// resume it after a crash.
package struct PendingCommand: Sendable, Hashable {
    struct Record: StoredValue {
        var command: AppCommand
        /// The name of the user who issued the command; see ``Requester/name``.
        var requester = ""
        /// Whether the user who issued the command lacks the admin role.
        var isRestricted = false
        var allowsEmptyVolumes = false
        var pulls: ImagePulls?
        var expectedVersion: Int?
        var backsUp: Bool?
        var commit: GitCommit?
    }

    var record: Record
    /// The node that runs the command.
    package var node: String
    /// The store write that published this pending command. Comparing it with the app's revision shows which is newer.
    package var write: AppVersion.Write

    package var command: AppCommand { record.command }

    static let table = Tables.pendingCommands(of: Record.self)

    init(_ row: Table<NestedKey<String>, Record>.Row) {
        record = row.value
        node = row.key.parent
        write = AppVersion.Write(row.entry)
    }

    /// Whether the app has a revision newer than this pending record, which means that the command finished or was
    /// superseded.
    func isObsolete(in cache: AppCache) -> Bool { cache.versions[command.app].map { $0.command > write } ?? false }
}

extension StoreBackend {
    /// The latest pending command for each app, among those that `nodes` are running.
    package func pendingCommands(on nodes: some Sequence<String>, _ cache: AppCache) -> [String: PendingCommand] {
        let nodes = Set(nodes)
        let commands = rows(in: PendingCommand.table).filter { nodes.contains($0.key.parent) }.map(PendingCommand.init)
            .filter {
                !$0.isObsolete(in: cache)
            }
        return Dictionary(commands.map { ($0.command.app, $0) }) { $0.write < $1.write ? $1 : $0 }
    }
}

/// Publishes this node's pending commands, and detects when a newer command supersedes one.
final class PendingCommands: Sendable {
    /// How long a command runs before it is written to the store as pending. Faster commands skip that write.
    private static let publishDelay = Duration.milliseconds(200)

    let context: OrchestratorContext
    let queue = CommandQueue()
    /// The records of finished commands that could not be deleted yet, for example on a full disk. They must not be resumed.
    private let finished = Mutex<[String: AppVersion.Write]>([:])
    private let controller: Controller

    private var store: any StoreBackend { context.store }

    init(context: OrchestratorContext) {
        self.context = context
        controller = Controller(failure: "cannot update pending commands", clock: context.clock, logger: context.logger)
    }

    /// Runs `body`, which executes the command in `record`. If no revision is written within ``publishDelay``, the command
    /// is stored as pending until `body` ends, so that other nodes can see it and a crash does not lose it.
    func publishing<Result: Sendable>(
        _ record: PendingCommand.Record,
        ticket: CommandQueue.Ticket,
        _ body: @escaping @Sendable () async throws -> Result
    ) async throws -> Result {
        let name = record.command.app
        let key = NestedKey(context.node.id, name)
        let basis = context.cache.current.versions[name]?.command
        return try await queue.run(ticket) {
            let result = await withTaskGroup(of: Void.self) { group in
                group.addTask { [context, store, queue] in
                    guard (try? await context.clock.sleep(for: Self.publishDelay)) != nil,
                        context.cache.current.versions[name]?.command == basis
                    else { return }
                    queue.markSlow(ticket)
                    _ = try? await store.write([PendingCommand.table.put(record, at: key)])
                }
                defer { group.cancelAll() }
                do { return Swift.Result<Result, any Error>.success(try await body()) } catch { return .failure(error) }
            }
            // The command has finished, so delete its pending record. If the daemon is shutting down, keep the record so
            // that the next start resumes the command.
            if !Task.isCancelled, let row = store.row(key, in: PendingCommand.table) {
                finished.withLock { $0[name] = PendingCommand(row).write }
                do { try await deleteObsolete() } catch { controller.wake() }
            }
            return try result.get()
        }
    }

    /// This node's pending commands that no task is running, because the daemon crashed or lost its disk. Keyed by app.
    func interrupted() -> [String: PendingCommand] {
        store.pendingCommands(on: [context.node.id], context.cache.current).filter {
            !queue.slowSteps.isRunning($0.key) && !hasFinished($0.value)
        }
    }

    /// Passes interrupted commands to `resume` and deletes obsolete records, until cancelled. It keeps watching the store,
    /// because a node that lost its disk receives its pending commands later, from other nodes.
    func run(resume: @Sendable (PendingCommand) -> Void) async {
        await controller.run(on: [store.changes(in: PendingCommand.table), context.cache.changes()]) {
            for command in interrupted().values { resume(command) }
            try await deleteObsolete()
        }
    }

    /// Throws if the command that this node is running for an app must not write its revision any more.
    ///
    /// A delete supersedes every command. A deploy replaces the whole spec, so any later command supersedes it. The other
    /// commands are simply applied to the newer state.
    ///
    /// - Parameters:
    ///   - start: the app's latest command when this one began.
    ///   - peers: the nodes whose pending deploys count too.
    func checkNotSuperseded(_ name: String, since start: AppVersion.Write?, peers: [String] = []) throws {
        let cache = context.cache.current
        let key = NestedKey(context.node.id, name)
        let own = store.row(key, in: PendingCommand.table).map(PendingCommand.init)
        // A record that is older than `start` belongs to an earlier command, which a crash interrupted.
        let deploy = own.flatMap { $0.command.isDeploy && $0.write >= start ?? $0.write ? $0 : nil }
        if let latest = cache.versions[name]?.command,
            latest != start && cache.apps[name] == nil || deploy?.isObsolete(in: cache) == true
        {
            throw AppError.superseded(name, by: latest, in: cache)
        }
        if let deploy, let other = store.pendingCommands(on: peers, cache)[name], other.command.isDeploy,
            other.write > deploy.write
        {
            throw AppError.superseded(name, by: other.write, summary: other.command.summary(given: nil))
        }
    }

    /// Runs `body`, a slow step without effect on the desired state, such as an image pull. Cancels `body` and throws as
    /// soon as a newer command for app `name` supersedes the running command.
    ///
    /// - Parameter start: the app's latest command when the running command began.
    func unlessSuperseded<Result: Sendable>(
        _ name: String,
        since start: AppVersion.Write?,
        _ body: @escaping @Sendable () async throws -> Result
    ) async throws -> Result {
        let changes = context.cache.changes()
        return try await queue.slowSteps.run(name, isEndedAs: "superseded by a newer command for \(name)") {
            try await race(body) {
                for await names in changes where names.contains(name) {
                    try self.checkNotSuperseded(name, since: start)
                }
                throw CancellationError()
            }
        }
    }

    private func hasFinished(_ pending: PendingCommand) -> Bool {
        finished.withLock { $0[pending.command.app] == pending.write }
    }

    /// Deletes this node's records of finished or superseded commands. They would look current again once the store purges a
    /// deleted app's tombstone.
    private func deleteObsolete() async throws {
        let cache = context.cache.current
        let keys = store.rows(in: PendingCommand.table, under: context.node.id).filter { row in
            let pending = PendingCommand(row)
            return hasFinished(pending) || pending.isObsolete(in: cache) && !queue.slowSteps.isRunning(row.key.child)
        }.map(\.key)
        guard !keys.isEmpty else { return }
        try await store.write(keys.map(PendingCommand.table.delete), durability: .lazy)
        finished.withLock { for key in keys { $0[key.child] = nil } }
    }
}
