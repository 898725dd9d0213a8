package import StellarCore

// Keeps the code in step with a volume whose data has gone back in time. A deploy compares only specs, so it would skip the
// migrations and the project files that the older data lacks.
extension DesiredApp {
    /// Whether the last deploy or restore has finished without a failure, so that all of its migrations have run.
    package var hasPreparedData: Bool { rollout == nil && restore == nil && release.stop == nil }

    /// This release's number, and a hash of its services that depend on the volume.
    package func use(of volume: VolumeID) -> VolumeStatus.LastUse {
        var code = App(name: name, services: services(dependingOn: volume)).withoutSecretVersions
        for index in code.services.indices { code.services[index].process.recreations = 0 }
        return VolumeStatus.LastUse(version: release.id.number, code: Release.hash(of: code, images))
    }

    /// Whether other code than this release's has last used a volume, or its last use is unknown.
    package func differs(from lastUse: VolumeStatus.LastUse?, of volume: VolumeID) -> Bool {
        lastUse.map { $0.code != use(of: volume).code } ?? true
    }

    /// The services that mount a volume, and those that use it through them. A step without dependencies may use any service.
    private func services(dependingOn volume: VolumeID) -> [Service] {
        let app = release.app
        let users = Set(app.services(using: volume).map(\.name))
        guard !users.isEmpty else { return [] }
        return app.services.filter {
            users.contains($0.name) || !app.dependencies(of: $0.name).isDisjoint(with: users)
                || !$0.deployRuns.isEmpty && $0.dependsOn.isEmpty
        }
    }

    /// The services that must be deployed again for data with this last use: those with steps, and those that put project
    /// files in the volume.
    package func dueServices(for volume: VolumeID, lastUse: VolumeStatus.LastUse?) -> [Service] {
        guard differs(from: lastUse, of: volume) else { return [] }
        return services(dependingOn: volume).filter { !$0.deployRuns.isEmpty || $0.seeds(volume) }
    }

    /// The due services of a volume that has gone back in time; none if it has not.
    package func dueServices(for status: VolumeStatus) -> [Service] {
        guard let rewind = status.rewind, !(release.caughtUp.contains(rewind) && release.stop == nil) else { return [] }
        return dueServices(for: status.volume, lastUse: status.lastUse)
    }

    /// The status of a primary after this release has used it. While a deploy may be migrating the data, it has no last use.
    package func recordingUse(in status: VolumeStatus) -> VolumeStatus {
        var next = status
        if rollout != nil, status.rewind == nil, differs(from: status.lastUse, of: status.volume) {
            next.lastUse = nil
        }
        guard hasPreparedData, status.rewind != nil || status.lastUse?.version != release.id.number,
            dueServices(for: status).isEmpty
        else { return next }
        (next.lastUse, next.rewind) = (use(of: status.volume), nil)
        return next
    }

    /// Forces this deploy to replace the services whose migrations or project files a volume lacks. It skips services that are
    /// stopped or not part of the deploy, and a later deploy replaces those.
    ///
    /// - Parameter current: the app before the deploy.
    mutating func catchUp(with volumes: [VolumeStatus], after current: DesiredApp?, extent: DeployExtent) {
        var replaced: Set<String> = []
        for status in volumes {
            guard let rewind = status.rewind else { continue }
            // A release that has just caught up may not have been recorded in the volume yet.
            let isDone = current.map { $0.hasPreparedData && $0.dueServices(for: status).isEmpty } ?? false
            let due = isDone ? [] : dueServices(for: status).map(\.name)
            let running = due.filter {
                extent.includes($0) && wantedReplicas(of: $0) != 0 && !override(of: $0).isStopped
            }
            replaced.formUnion(running)
            if running.count == due.count { release.caughtUp.insert(rewind) }
        }
        for (index, service) in release.app.services.enumerated() where extent.includes(service.name) {
            // A service that waits for a job has started without its result.
            let awaitsJob = service.dependsOn.keys.contains {
                replaced.contains($0) && release.app.service(named: $0)?.job != nil
            }
            guard replaced.contains(service.name) || awaitsJob, let old = current?.app.service(named: service.name)
            else { continue }
            release.app.services[index].process.recreations = old.process.recreations &+ 1
        }
    }

    /// Says what data with this last use lacks, and how to mend that; nil if it lacks nothing.
    package func describeLag(of volume: VolumeID, lastUse: VolumeStatus.LastUse?) -> String? {
        guard let work = describeWork(for: volume, lastUse: lastUse) else { return nil }
        let deploy = "To run \(work) again: \(Remedy("deploy"))"
        guard let version = lastUse?.version else {
            return "the data of volume \(volume) may not fit the app. \(deploy)"
        }
        return "the data of volume \(volume) is from version \(version), and may not fit version \(release.id.number). "
            + "\(deploy). To run the version that matches the data: \(Remedy("rollback", name, version, "--yes"))"
    }

    /// Names the due steps and files, such as `the job migrate`; nil if there are none.
    package func describeWork(for volume: VolumeID, lastUse: VolumeStatus.LastUse?) -> String? {
        let due = dueServices(for: volume, lastUse: lastUse)
        let steps = due.filter { !$0.deployRuns.isEmpty }.map {
            $0.job == nil ? "the pre_start steps of \($0.name)" : "the job \($0.name)"
        }
        let work = steps + (due.contains { $0.seeds(volume) } ? ["the upload of the project files"] : [])
        return work.isEmpty ? nil : work.joined(separator: " and ")
    }
}

extension Service {
    /// Whether a deploy of the service copies project files into the volume.
    package func seeds(_ volume: VolumeID) -> Bool { volumes.contains { $0.name == volume.name && !$0.seed.isEmpty } }
}
