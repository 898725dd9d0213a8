import StellarCore
package import StellarState
import StellarStore
import StellarSystem

/// A command that is still pulling images and has not written its revision yet.
///
/// The node that runs it publishes this record, so that other nodes can show and cancel the command. If that node crashes, the
/// command is over and has changed nothing. Running it later could undo newer commands.
package struct PendingCommand: Sendable, Hashable {
    package var command: AppCommand
    /// The node that runs the command.
    package var node: String
    /// The store write that published this pending command. Comparing it with the app's revision shows which is newer.
    package var write: AppVersion.Write

    static let table = Tables.pendingCommands(of: AppCommand.self)

    init(_ row: Table<NestedKey<String>, AppCommand>.Row) {
        command = row.value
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
    private let controller: Controller

    private var store: any StoreBackend { context.store }

    init(context: OrchestratorContext) {
        self.context = context
        controller = Controller(failure: "cannot update pending commands", clock: context.clock, logger: context.logger)
    }

    /// Runs `body`, which executes `command`. If no revision is written within ``publishDelay``, the command is stored as
    /// pending until `body` ends.
    func publishing<Result: Sendable>(
        _ command: AppCommand,
        ticket: CommandQueue.Ticket,
        _ body: @escaping @Sendable () async throws -> Result
    ) async throws -> Result {
        let name = command.app
        let key = NestedKey(context.node.id, name)
        let basis = context.cache.current.versions[name]?.command
        return try await queue.run(ticket) {
            let result = await withTaskGroup(of: Void.self) { group in
                group.addTask { [context, store, queue] in
                    guard (try? await context.clock.sleep(for: Self.publishDelay)) != nil,
                        context.cache.current.versions[name]?.command == basis
                    else { return }
                    queue.markSlow(ticket)
                    _ = try? await store.write([PendingCommand.table.put(command, at: key)])
                }
                defer { group.cancelAll() }
                do { return Swift.Result<Result, any Error>.success(try await body()) } catch { return .failure(error) }
            }
            if store.contains(key, in: PendingCommand.table) {
                do { try await store.write([PendingCommand.table.delete(key)], durability: .lazy) } catch {
                    controller.wake(after: .seconds(1))
                }
            }
            return try result.get()
        }
    }

    /// Deletes this node's records of commands that are not running, until cancelled. It keeps watching the store, because a
    /// node that lost its disk receives its old records later, from other nodes.
    func run() async {
        await controller.run(on: [store.changes(in: PendingCommand.table), context.cache.changes()]) {
            let keys = store.rows(in: PendingCommand.table, under: context.node.id).map(\.key).filter {
                !queue.slowSteps.isRunning($0.child)
            }
            if !keys.isEmpty { try await store.write(keys.map(PendingCommand.table.delete), durability: .lazy) }
        }
    }

    /// Throws if the command that this node is running for an app must not write its revision any more.
    ///
    /// A delete supersedes every command. A deploy replaces the whole spec, so any later command but an override supersedes it. The other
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
}
