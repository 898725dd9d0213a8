import StellarCore
package import StellarPlanning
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

/// Gives this node's commands their turns, and removes their ``PendingCommand`` records afterwards.
final class PendingCommands: Sendable {
    let context: OrchestratorContext
    let queue = CommandQueue()
    private let controller: Controller

    private var store: any StoreBackend { context.store }

    init(context: OrchestratorContext) {
        self.context = context
        controller = Controller(failure: "cannot update pending commands", clock: context.clock, logger: context.logger)
    }

    /// Waits for the app's lock, fetches its latest records, and runs `body`. `body` continues even if the calling task is
    /// cancelled.
    ///
    /// - Throws: ``AppError``, also if a later command has cancelled this one meanwhile.
    func takeTurn<Value: Sendable>(
        _ admission: Admission,
        _ body: @escaping @Sendable (CommandTurn) async throws -> Value
    ) async throws -> Value {
        let turn: CommandTurn = CommandTurn(admission, context: context, queue: queue)
        return try await context.withApp(admission.ticket.app) { [self] in
            try await queue.run(admission.ticket) { try await run(turn, body).get() }
        }
    }

    private func run<Value: Sendable>(
        _ turn: CommandTurn,
        _ body: @Sendable (CommandTurn) async throws -> Value
    ) async -> Result<Value, any Error> {
        let result: Result<Value, any Error> = await withTaskGroup(of: Void.self) { group in
            group.addTask { await turn.publishIfSlow() }
            defer { group.cancelAll() }
            do { return Result<Value, any Error>.success(try await body(turn)) } catch { return .failure(error) }
        }
        if store.contains(turn.key, in: PendingCommand.table) {
            do { try await store.write([PendingCommand.table.delete(turn.key)], durability: .lazy) } catch {
                controller.wake(after: .seconds(1))
            }
        }
        return result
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
}
