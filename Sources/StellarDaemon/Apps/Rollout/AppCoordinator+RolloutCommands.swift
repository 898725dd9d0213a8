import StellarAgent
import StellarCore
import StellarState

/// What people say to a rollout that is under way.
extension AppCoordinator {
    enum RolloutChange: Sendable, Hashable {
        /// Nothing changes any more, until a person says so.
        case pause
        case resume
        /// Back to the form from before.
        case undo
    }

    /// The command of ``RolloutChange/undo``: the app is meant to be as before.
    static let undoCommand = "rollout undo"

    /// Pauses, resumes or undoes the rollout of an app; the latter two return when it is over.
    ///
    /// - Throws: ``AppError``; FailedPrecondition where there is no rollout.
    @discardableResult
    func rollout(_ name: String, _ change: RolloutChange, _ progress: @escaping Progress) async throws -> AppVersion {
        try await rollingOut(name, .noticed, startsBroken: change == .resume, progress) {
            for _ in 0..<Self.maximumTries {
                let (present, basis) = try book.current.basis(name)
                guard let present, let basis else { throw AppError.notFound(name) }
                try Requester.current.checkAccess(toExisting: present)
                guard present.rollout != nil else {
                    throw AppError(.failedPrecondition, "no rollout of \(name) is under way")
                }
                let input = await input(await nodes(), excluding: [], app: name)
                let desired = try Self.changed(present, change, input)
                if let record = try await reconciler.commit(name, desired, after: basis) { return record.version }
            }
            throw Self.outrun(name)
        }
    }

    private static func changed(
        _ present: DesiredApp,
        _ change: RolloutChange,
        _ input: PlacementInput
    ) throws -> DesiredApp {
        var desired = present
        switch change {
        case .pause:
            desired = present.paused(because: "")
            desired.command = "rollout pause"
        case .resume:
            desired.rollout?.set(.running, because: "")
            desired.command = "rollout resume"
        case .undo:
            desired = try present.rollback(input, broken: [], because: "it was undone")
            desired.command = undoCommand
        }
        return desired
    }
}
