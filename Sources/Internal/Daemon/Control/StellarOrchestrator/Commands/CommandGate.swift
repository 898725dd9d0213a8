import StellarCore
import StellarPlanning
import StellarState

/// A command that may wait for its turn.
struct Admission: Sendable {
    let ticket: CommandQueue.Ticket
    /// Whether the command has cancelled an earlier one on this node.
    let hasCancelledOthers: Bool
    /// The app's `accessRestrictedAt` before the command.
    let restrictedAt: Int64?
}

/// Lets commands into the ``CommandQueue``, and does what every command needs on its way out.
struct CommandGate: Sendable {
    let context: OrchestratorContext
    let queue: CommandQueue

    /// Queues a command, and runs `body`. However that ends, the user then learns of newer images, one of which may be the fix,
    /// and the app's witnesses get its records.
    func admit<Value>(
        _ request: ChangeRequest,
        _ progress: @escaping CommandProgressHandler,
        _ body: (Admission) async throws -> Value
    ) async throws -> Value {
        let command: AppCommand = request.command
        // An unauthorized user must not cancel a pending deploy. This is checked again with the app's latest records.
        try ChangePlanner(request, context).checkAccess()
        let ticket: CommandQueue.Ticket = queue.add(request)
        defer { queue.remove(ticket) }
        let admission: Admission = Admission(
            ticket: ticket,
            hasCancelledOthers: try await cancelCommands(supersededBy: request, ticket, progress),
            restrictedAt: context.cache.current.apps[command.app]?.accessRestrictedAt
        )
        let known: AppRecords? = context.store.records(of: command.app)
        let updates: ImageUpdateCheck = ImageUpdateCheck(context: context)
        async let warnings: [String] = updates.warnings(about: command, pulls: request.pulls, isDryRun: false)

        let result: Result<Value, any Error>
        do { result = .success(try await body(admission)) } catch { result = .failure(error) }

        // The next steps can take seconds, for which no rollout should be without a driver.
        queue.remove(ticket)
        for warning in await warnings { progress(.warning(warning)) }
        await context.witnesses.publish(command.app, unless: known)
        return try result.get()
    }

    /// Cancels the earlier commands whose result a new one would discard, so that it need not wait for their pulls or backups.
    /// Tells the user if it must wait for others.
    ///
    /// - Returns: whether a command was cancelled.
    private func cancelCommands(
        supersededBy request: ChangeRequest,
        _ ticket: CommandQueue.Ticket,
        _ progress: @escaping CommandProgressHandler
    ) async throws -> Bool {
        let (command, name): (AppCommand, String) = (request.command, request.command.app)
        let cache: AppCache = context.cache.current
        let current: DesiredApp? = cache.apps[name]
        let earlier: [CommandQueue.Entry] = queue.commands(before: ticket)
        let superseded: [CommandQueue.Entry] = earlier.filter { $0.isSuperseded(by: request, given: current) }
        if !superseded.isEmpty, command.isDeploy, let spec = command.spec(given: current) {
            // An invalid deploy must not abort a valid one.
            do {
                try await CommandChecks(context: context).checkCanRun(spec, beside: cache)
                _ = try await ImageResolver(context: context)
                    .digests(for: command, given: current, pulls: request.pulls, progress)
            } catch {
                throw AppError(of: error)
            }
        }
        let reason: String =
            command.isDeploy ? "superseded by a newer deploy of \(name)" : "app \(name) was deleted during this command"
        for entry in superseded { queue.cancel(entry.ticket, because: reason) }
        if superseded.count < earlier.count {
            progress(.note("Waiting for an earlier command (see: \(Remedy("why", name)))."))
        }
        return !superseded.isEmpty
    }
}
