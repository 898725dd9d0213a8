import Logging
import StellarAgent
import StellarCore
import StellarState
import StellarStorage
import StellarStore
import StellarSystem

/// Commands that take their time before they write a record: they pull images.
extension AppCoordinator {
    /// A command whose images are there is over before anybody looks.
    private static let noticeDelay = Duration.milliseconds(200)

    /// Runs a command. Where it takes a while to write its record, all nodes know of it meanwhile.
    func noticed<Result: Sendable>(
        _ desired: DesiredApp,
        _ body: @escaping @Sendable () async throws -> Result
    ) async throws -> Result {
        let name = desired.app.name
        let (store, clock, book) = (reconciler.store, reconciler.clock, book)
        let (key, basis) = (NodeStatusKeys.commandKey(own.id, name), book.current.versions[name])
        let result: Swift.Result<Result, any Error> = await withTaskGroup(of: Swift.Result<Result, any Error>?.self) {
            group in
            group.addTask {
                do { return .success(try await body()) } catch { return .failure(error) }
            }
            group.addTask {
                guard (try? await clock.sleep(for: Self.noticeDelay)) != nil,
                    book.current.versions[name]?.command == basis?.command
                else {
                    return nil
                }
                _ = try? await store.write([StoreChange(key, desired.encoded)])
                return nil
            }
            while let result = await group.next() {
                guard let result else { continue }
                group.cancelAll()
                await group.waitForAll()
                return result
            }
            return .failure(CancellationError())
        }
        // A daemon that stops goes on with the command when it starts again.
        if !Task.isCancelled, store.value(key.bucket, key.key) != nil {
            _ = try? await store.write([StoreChange(key, nil)], durability: .lazy) { _ in }
        }
        return try result.get()
    }

    /// Goes on with the commands that an earlier run of the daemon took and did not finish, unless others came after them.
    ///
    /// Until cancelled: where this node lost its disk, it learns of its commands from the other nodes.
    func resume() async {
        let (facts, prefix) = (reconciler.store.changes(in: StoreBucket.nodes), NodeStatusKeys.commandPrefix(own.id))
        await meetOthers()
        await withDiscardingTaskGroup { group in
            group.addTask { await driveRollouts() }
            group.addTask { await heal() }
            for (name, notice) in await unfinished() { group.addTask { await resume(name, notice) } }
            for await news in facts {
                if case .entries(let entries) = news, !entries.contains(where: { $0.key.key.hasPrefix(prefix) }) {
                    continue
                }
                for (name, notice) in await unfinished() { group.addTask { await resume(name, notice) } }
            }
        }
    }

    /// Waits a while for the other nodes, if there are any: on an older disk, a command is under way that was over long ago.
    private func meetOthers() async {
        let (store, clock) = (reconciler.store, reconciler.clock)
        let end = clock.now + Reconciler.recordsLimit
        while !store.hasExchanged, clock.now < end, store.machines.contains(where: { $0 != own.id }) {
            guard (try? await clock.sleep(for: .milliseconds(100))) != nil else { return }
        }
    }

    /// The commands of this node that nothing here runs. Removes those that others came after: once the store forgets a delete,
    /// nothing would say any more that it was the later command.
    private func unfinished() async -> [String: PendingCommand] {
        let (store, book) = (reconciler.store, book.current)
        let over = store.entries(StoreBucket.nodes, prefix: NodeStatusKeys.commandPrefix(own.id)).filter { entry in
            PendingCommand(entry).map { $0.isOver(book) && !pulls.isRunning($0.desired.app.name) } ?? false
        }
        if !over.isEmpty {
            _ = try? await store.write(over.map { StoreChange($0.key, nil) }, durability: .lazy) { _ in }
        }
        return store.notices(of: [own.id], book).filter { !pulls.isRunning($0.key) }
    }

    private func resume(_ name: String, _ notice: PendingCommand) async {
        logger.notice(
            "going on with a command that an earlier run of this daemon took",
            metadata: ["app": "\(name)", "command": "\(notice.desired.command)"]
        )
        let app = notice.desired.app
        do {
            try await command(name) {
                guard await unfinished()[name] == notice else { return }
                guard notice.desired.command == Self.createCommand else {
                    _ = try await apply(keepingImages: notice.desired) { _ in }
                    return
                }
                let now = reconciler.clock.unixSeconds
                _ = try await make(notice.desired, imagesOf: app.services, startsAll: true, { _ in }) {
                    try Self.changed(to: app, from: $0, $1, $2, now)
                }
            }
        } catch {
            logger.warning("the command failed", metadata: ["app": "\(name)", "reason": "\(Cause(of: error).message)"])
        }
    }

    /// Ends a command that another node is carrying out, and that has not written anything yet.
    ///
    /// - Returns: the record that says that the app is deleted; nil where there is no such command.
    func endRemote(_ name: String) async throws -> AppRecord? {
        let others = await nodes().map(\.id).filter { $0 != own.id }
        guard reconciler.store.notices(of: others, book.current)[name] != nil else { return nil }
        return try await reconciler.commit(name, nil)
    }
}
