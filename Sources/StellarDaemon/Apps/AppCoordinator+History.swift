import StellarAgent
import StellarCore
import StellarState
import StellarStore
import StellarSystem

/// Back to a form that an app had before.
extension AppCoordinator {
    /// Changes an app to a form of its history, with the images that it had then and as many replicas as now. Returns when all
    /// replicas have it.
    ///
    /// - Parameter id: the beginning of the form's id; empty is the one before the current one.
    /// - Throws: ``AppError``; NotFound where there is no such form.
    @discardableResult
    func rollback(_ name: String, to id: String, _ progress: @escaping Progress) async throws -> AppVersion {
        try await rollingOut(name, .requested, progress) {
            let present = try book.current.desired(name)
            let form = try self.form(id, of: present)
            var app = form.app
            for service in present.app.services where !service.isGlobal {
                app.setReplicas(of: service.name, to: service.replicas)
            }
            let (target, images, now) = (app, form.images, reconciler.clock.unixSeconds)
            try checkDeploy(of: target)
            try await checkOthers(target)
            var desired = present
            (desired.app, desired.images, desired.rollout) = (target, images, nil)
            desired.isRestricted = !Requester.current.isAdmin
            desired.command = "rollback to \(form.id)"
            return try await make(desired, imagesOf: [], startsAll: true, progress) { previous, _, input in
                try Self.changed(to: target, from: previous, images, input, now)
            }
        }
    }

    /// The version that ``rollback(_:to:_:)`` goes back to.
    func version(_ id: String, of name: String) async throws -> Revision {
        await catchUp(name)
        return try form(id, of: try book.current.desired(name))
    }

    private func form(_ id: String, of present: DesiredApp) throws -> Revision {
        let (name, current) = (present.app.name, RevisionIDs(reconciler.store).id(of: present))
        let forms = AppHistory.forms(of: name, reconciler.store)
        guard !id.isEmpty else {
            // After a failed rollout, the form from before runs already: the one before that is meant. No form that failed is.
            let earlier = forms.drop { $0.id != current }.dropFirst().first { $0.failure.isEmpty }
            guard let earlier else { throw AppError(.notFound, "\(name) has no earlier version") }
            return earlier
        }
        let found = forms.filter { $0.id.hasPrefix(id) }
        guard let form = found.first else {
            throw AppError(.notFound, "\(name) has no version \(id) (see: sctl apps history \(name))")
        }
        guard found.count == 1 else {
            throw AppError(.invalidArgument, "\(id) is the beginning of \(found.map(\.id).joined(separator: " and "))")
        }
        guard form.id != current || present.rollout != nil else {
            throw AppError(.failedPrecondition, "\(name) has version \(form.id) already")
        }
        return form
    }
}
