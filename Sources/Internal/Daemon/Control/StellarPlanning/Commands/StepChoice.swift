import StellarCore

/// Chooses the jobs and `pre_start` steps that a command skips, because they have run on the app's data before newer ones.
struct StepChoice {
    /// The services whose steps must not run.
    let skipped: Set<String>
    /// A service that the command takes back to older code than the data has seen; nil if there is none.
    let downgraded: String?

    /// - Parameters:
    ///   - due: the services whose steps the data lacks; see ``AppCommand/Outcome/dueServices``.
    ///   - volumes: the app's primaries.
    init(
        for command: AppCommand,
        from before: DesiredApp?,
        to after: DesiredApp,
        due: Set<String>,
        volumes: [VolumeStatus]
    ) {
        let data: [VolumeStatus] = volumes.map { before?.inspecting($0) ?? $0 }
        // Old code can come as a new deploy, so only the order of the steps in the log shows that it is old.
        let replaced: Set<String> = after.services(withStepsIn: data) { log, step in log.hasReplaced(step) }
            .subtracting(due).filter(command.extent.includes)
        var skipped: Set<String> = replaced
        // A new secret keeps the code, which may be older than the data.
        if command.scope == .sequel, let before {
            skipped.formUnion(before.services(withStepsIn: data) { log, step in log.hasOutgrown(step) })
        }
        self.skipped = skipped
        // Code that is running already has been accepted.
        downgraded = replaced.filter { after.step(of: $0)?.origin != before?.step(of: $0)?.origin }.min()
    }
}
