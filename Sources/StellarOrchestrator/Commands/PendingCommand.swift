import StellarCore
package import StellarState
import StellarStorage
import StellarStore
import StellarSystem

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

extension StorePort {
    /// The latest pending command for each app, among those that `nodes` are running.
    package func pendingCommands(on nodes: some Sequence<String>, _ cache: AppCache) -> [String: PendingCommand] {
        let commands = nodes.flatMap { rows(in: PendingCommand.table, under: $0) }.map(PendingCommand.init).filter {
            !$0.isObsolete(in: cache)
        }
        return Dictionary(commands.map { ($0.command.app, $0) }) { $0.write < $1.write ? $1 : $0 }
    }
}

/// Publishes this node's pending commands, and detects when a newer command supersedes one.
struct PendingCommands: Sendable {
    /// How long a command runs before it is written to the store as pending. Faster commands skip that write.
    private static let publishDelay = Duration.milliseconds(200)

    let context: OrchestratorContext
    /// The running image lookups and pulls, by app, so that a later delete or deploy on this node can cancel them.
    let pulls = CancellableTasks<String>()

    private var store: any StorePort { context.store }

    /// Runs `body`, which executes the command in `record`. If no revision is written within ``publishDelay``, the command
    /// is stored as pending until `body` ends, so that other nodes can see it and a crash does not lose it.
    func publishing<Result: Sendable>(
        _ record: PendingCommand.Record,
        _ body: @escaping @Sendable () async throws -> Result
    ) async throws -> Result {
        let name = record.command.app
        let key = NestedKey(context.node.id, name)
        let basis = context.cache.current.versions[name]?.command
        return try await pulls.during(name) {
            let result = await withTaskGroup(of: Void.self) { group in
                group.addTask {
                    guard (try? await context.clock.sleep(for: Self.publishDelay)) != nil,
                        context.cache.current.versions[name]?.command == basis
                    else { return }
                    _ = try? await store.write([PendingCommand.table.put(record, at: key)])
                }
                defer { group.cancelAll() }
                do { return Swift.Result<Result, any Error>.success(try await body()) } catch { return .failure(error) }
            }
            // The command has finished, so delete its pending record. If the daemon is shutting down, keep the record so
            // that the next start resumes the command.
            if !Task.isCancelled, store.contains(key, in: PendingCommand.table) { await delete([key]) }
            return try result.get()
        }
    }

    /// This node's pending commands that no task is running, because the daemon crashed or lost its disk. Keyed by app.
    ///
    /// Also deletes obsolete pending records, which would look current again once the store purges a deleted app's
    /// tombstone.
    func interrupted() async -> [String: PendingCommand] {
        let cache = context.cache.current
        let obsolete = store.rows(in: PendingCommand.table, under: context.node.id).filter {
            PendingCommand($0).isObsolete(in: cache) && !pulls.isRunning($0.key.child)
        }
        if !obsolete.isEmpty { await delete(obsolete.map(\.key)) }
        return store.pendingCommands(on: [context.node.id], cache).filter { !pulls.isRunning($0.key) }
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
        let deploy = own?.command.isDeploy == true ? own : nil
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
        return try await pulls.run(name, isEndedAs: "app \(name) was deleted meanwhile") {
            try await withThrowingTaskGroup(of: Result.self) { group in
                group.addTask { try await body() }
                group.addTask {
                    for await names in changes where names.contains(name) { try checkNotSuperseded(name, since: start) }
                    throw CancellationError()
                }
                defer { group.cancelAll() }
                guard let result = try await group.next() else { throw CancellationError() }
                return result
            }
        }
    }

    private func delete(_ keys: [NestedKey<String>]) async {
        _ = try? await store.write(keys.map(PendingCommand.table.delete), durability: .lazy)
    }
}
