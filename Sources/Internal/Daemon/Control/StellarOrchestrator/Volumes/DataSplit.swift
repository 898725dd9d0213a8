import StellarCore
package import StellarPlanning

/// A service whose replicas would first get separate copies of its data, although the app's file does not ask for that.
package struct DataSplit: Sendable {
    /// The service, as `APP.SERVICE`.
    package let name: String
    fileprivate let service: Service
    fileprivate let path: String

    /// Says what would happen, and how to avoid it.
    package var message: String {
        let replicas: String =
            service.isGlobal
            ? "\(name) is global, so the replica on each node, including nodes that join later,"
            : "each of the \(service.replicas) replicas of \(name)"
        return "\(replicas) would have its own data in \(quoted(path)), and would not see what the others write. "
            + "If you want that, mount a named volume there, and give it the scope replica"
    }

    func refusal(of command: AppCommand) -> AppError {
        let advice: String =
            command.isDeployOrUpdate
            ? "To deploy anyway, add --allow split-data"
            : "To run them anyway: \(Remedy("scale", name, service.replicas, "--allow", "split-data"))"
        return AppError(.failedPrecondition, "\(message). \(advice)")
    }
}

extension ChangePlan {
    /// The splits that need the user's consent. A command that returns to an earlier state needs none.
    package func dataSplits(by command: AppCommand, catalog: VolumeCatalog) -> [DataSplit] {
        switch command {
        case .deploy, .update, .scale, .start: break
        case .rollback, .restore, .changeSecret, .stop, .down, .delete, .changeGroup: return []
        }
        guard let app = after?.app else { return [] }
        let earlier: App? = before?.app
        return app.services.filter(\.hasSplitData).compactMap { service in
            guard earlier?.service(named: service.name)?.hasSplitData != true,
                let volume = app.implicitReplicaVolumes(of: service).first
            else { return nil }
            // The copies outlive a scale down, a stop and the app itself.
            let copies: Int = catalog.volumes.count {
                $0.replica?.service == service.name && $0.name == volume.name && catalog.exists($0)
            }
            guard copies < 2 else { return nil }
            return DataSplit(name: "\(app.name).\(service.name)", service: service, path: volume.destination)
        }
    }
}
