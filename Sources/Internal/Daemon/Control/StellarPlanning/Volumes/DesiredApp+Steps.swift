package import StellarCore

// Compares an app's code with the `StepLog` of its data. Specs alone do not show that a volume has gone back in time.
extension DesiredApp {
    // MARK: The code

    /// This release's number, and a hash of its services that depend on the volume.
    package func use(of volume: VolumeID) -> VolumeStatus.LastUse {
        let code: App = App(name: name, services: services(dependingOn: volume).map(\.code))
        return VolumeStatus.LastUse(version: release.id.number, code: Release.hash(of: code, images))
    }

    /// Whether other code than this release's has last used a volume, or its last use is unknown.
    package func differs(from lastUse: VolumeStatus.LastUse?, of volume: VolumeID) -> Bool {
        lastUse.map { $0.code != use(of: volume).code } ?? true
    }

    /// The log entry for a service's job or `pre_start` steps; nil if the service has neither.
    package func step(of service: String) -> StepLog.Step? { release.pinned.service(named: service)?.step }

    /// The services that mount a volume, and those that use it through them. A step without dependencies may use any service.
    private func services(dependingOn volume: VolumeID) -> [Service] {
        let app = release.app
        let users = Set(app.services(using: volume).map(\.name))
        guard !users.isEmpty else { return [] }
        return app.services.filter {
            if users.contains($0.name) { return true }
            return $0.dependsOn.isEmpty
                ? !$0.deployRuns.isEmpty : !app.dependencies(of: $0.name).isDisjoint(with: users)
        }
    }

    /// The steps that this release needs in a volume, each with the service whose deploy performs it.
    private func steps(neededIn volume: VolumeID) -> [(service: String, step: StepLog.Step)] {
        let dependent: Set<String> = Set(services(dependingOn: volume).map(\.name))
        return steps(of: release, in: volume) { dependent.contains($0.name) }
    }

    /// The steps of a release's services, and the volume's seed.
    ///
    /// - Parameter isIncluded: Selects the services before their images are pinned, which is slow in a large app.
    private func steps(
        of release: Release,
        in volume: VolumeID,
        where isIncluded: (Service) -> Bool = { _ in true }
    ) -> [(service: String, step: StepLog.Step)] {
        var app: App = spec(of: release)
        app.services = app.services.filter(isIncluded)
        let generation: StepLog.Generation = .init(createdAt: createdAt, parent: release.parent?.number ?? 0)
        return app.pinned(to: release.images).services.flatMap { service in
            [service.step, service.seedStep(in: volume)].compactMap(\.self).map {
                (service.name, StepLog.Step(hash: $0.hash, generation: generation, origin: $0.origin))
            }
        }
    }

    // MARK: The data

    /// A volume's status as it should be while this is the app's state. Its ``VolumeStatus/steps`` are never nil.
    ///
    /// The node of the volume records the result. Other code calls this too, because that record may still be on its way.
    package func inspecting(_ status: VolumeStatus) -> VolumeStatus {
        var next: VolumeStatus = status
        next.steps = status.steps ?? stepsSoFar(in: status.volume)
        if rollout != nil {
            // The deploy may be migrating the data.
            if differs(from: status.lastUse, of: status.volume) { next.lastUse = nil }
        } else if restore == nil, release.stop == nil, missingSteps(in: next).isEmpty {
            next.steps?.add(steps(neededIn: status.volume).map(\.step))
            next.lastUse = use(of: status.volume)
        }
        return next
    }

    /// The log of data that has been in use for as long as it has existed: the steps of the running releases.
    private func stepsSoFar(in volume: VolumeID) -> StepLog {
        var log: StepLog = StepLog()
        for running in releases.reversed() {
            let stages: [String: Rollout.Stage] = running == release ? rollout?.stages ?? [:] : [:]
            let done = steps(of: running, in: volume).filter {
                stages[$0.service]?.steps.isEmpty != false && !running.heldServices.contains($0.service)
            }
            log.add(done.map(\.step))
        }
        return log
    }

    private func missingSteps(in status: VolumeStatus) -> [(service: String, step: StepLog.Step)] {
        guard let log = status.steps else { return [] }
        let missing = steps(neededIn: status.volume).filter { log.lacks($0.step) }
        // Data from version 0.6 has only its last use.
        return missing.isEmpty || differs(from: status.lastUse, of: status.volume) ? missing : []
    }

    /// The services whose steps or project files the data lacks.
    package func dueServices(for status: VolumeStatus) -> Set<String> { Set(missingSteps(in: status).map(\.service)) }

    /// Whether newer code than this release has run its steps on the data.
    package func isBehind(_ status: VolumeStatus) -> Bool {
        steps(neededIn: status.volume).contains { status.steps?.isAhead(of: $0.step) == true }
    }

    /// The services of this release that need a step in one of the volumes, for which that volume's log passes a test.
    func services(withStepsIn volumes: [VolumeStatus], where test: (StepLog, StepLog.Step) -> Bool) -> Set<String> {
        var found: Set<String> = []
        for status in volumes {
            guard let log = status.steps else { continue }
            for (service, step) in steps(neededIn: status.volume) where test(log, step) { found.insert(service) }
        }
        return found
    }

    /// Whether the data lacks project files, which only a deploy can bring.
    package func lacksFiles(_ status: VolumeStatus) -> Bool {
        let seed: StepLog.Step? = release.app.seededVolumes[status.volume].map { StepLog.Step(seed: $0.seed) }
        return missingSteps(in: status).contains { $0.step.hash == seed?.hash }
    }

    /// Carries a volume's steps over to this state, which a restore has derived from `original`. Another name or a dropped
    /// setting changes the hash of a step, but does not make it due.
    ///
    /// - Parameters:
    ///   - status: the volume as it was in `original`.
    ///   - volume: its name in this app.
    package func adopting(_ status: VolumeStatus, from original: DesiredApp, as volume: VolumeID) -> StepLog {
        let due: Set<String> = original.dueServices(for: status)
        var log: StepLog = status.steps ?? StepLog()
        log.add(
            steps(neededIn: volume).filter { !due.contains($0.service) }.map {
                .init(hash: $0.step.hash, origin: $0.step.origin)
            }
        )
        return log
    }

    // MARK: Catching up

    /// The services whose steps a deploy or rollback to this state must run for the sake of the data. A service that is
    /// stopped or not part of the deploy is left for a later one.
    ///
    /// - Parameter volumes: the app's primaries.
    func servicesToCatchUp(with volumes: [VolumeStatus], after current: DesiredApp, extent: DeployExtent) -> Set<String>
    {
        var code: DesiredApp = self
        // A deploy's release gets its parent later. The steps that it does not change are as old as the current code.
        if release.id.number == 0 { code.release.parent = current.release.parent }
        // A deleted volume comes back empty.
        let deleted: [VolumeStatus] = Set(volumeUsers.flatMap(\.volumes)).filter {
            $0.getsSteps && !current.volumes.claims(of: $0).isEmpty && !current.volumes.exists($0)
        }.map { VolumeStatus(blank: $0) }
        let due: [String] = (volumes.map(current.inspecting) + deleted).flatMap(code.dueServices)
        return Set(due).filter { extent.includes($0) && app.service(named: $0)?.replicas != 0 }
    }

    /// Gives new containers to the due services that would otherwise stay as they are, which also runs their steps.
    mutating func recreate(_ due: Set<String>, after current: DesiredApp, extent: DeployExtent) {
        guard !due.isEmpty else { return }
        let (before, after): (App, App) = (current.pinned, pinned)
        func isUnchanged(_ name: String) -> Bool {
            before.service(named: name)?.runHashes == after.service(named: name)?.runHashes
        }
        // A step that an unfinished deploy has yet to run must not start twice.
        let forced: Set<String> = due.filter { isUnchanged($0) && current.rollout?.stages[$0]?.steps.isEmpty != false }
        for (index, service) in after.services.enumerated() where extent.includes(service.name) {
            // A service that waits for a job has started without its result.
            let awaitsJob: Bool = service.dependsOn.keys.contains {
                forced.contains($0) && after.service(named: $0)?.job != nil
            }
            guard forced.contains(service.name) || awaitsJob && isUnchanged(service.name) else { continue }
            release.app.services[index].process.recreations &+= 1
        }
    }

    // MARK: Messages

    /// Says what the data lacks, and how to mend that; nil if it lacks nothing.
    package func describeLag(of status: VolumeStatus) -> String? {
        guard let work = describeWork(for: status) else { return nil }
        let deploy = "To run \(work) again: \(commandToDeploy)"
        guard let version = status.lastUse?.version else {
            return "the data of volume \(status.volume) may not fit the app. \(deploy)"
        }
        return
            "the data of volume \(status.volume) is from version \(version), and may not fit version \(release.id.number). "
            + "\(deploy). To run the version that matches the data: \(Remedy("rollback", name, version, "--yes"))"
    }

    /// Names the steps and files that the data lacks, such as `the job migrate`; nil if there are none.
    package func describeWork(for status: VolumeStatus) -> String? {
        let missing: Set<String> = Set(missingSteps(in: status).map(\.step.hash))
        guard !missing.isEmpty else { return nil }
        let steps: [String] = pinned.services.filter { $0.step.map { missing.contains($0.hash) } == true }.map {
            $0.job == nil ? "the pre_start steps of \($0.name)" : "the job \($0.name)"
        }
        return (steps + (lacksFiles(status) ? ["the upload of the project files"] : [])).joined(separator: " and ")
    }
}

extension VolumeID {
    /// Whether `pre_start` steps mount this volume. Of those that belong to one replica each, they get only the first.
    package var getsSteps: Bool { replica?.replica ?? 0 == 0 }
}

extension Service {
    /// The service without the settings that change while its code stays the same.
    fileprivate var code: Service {
        var code: Service = self
        code.secretVersions = [:]
        code.process.recreations = 0
        return code
    }

    /// The image must have a digest.
    fileprivate var step: StepLog.Step? {
        let hashes: [String] = code.deployRuns.map { SpecificationHash(of: $0).description }
        guard !hashes.isEmpty else { return nil }
        let program: String = fingerprint(of: deployRuns.map(\.programHash).joined())
        return StepLog.Step(
            hash: fingerprint(of: hashes.joined()),
            origin: .init(service: name, code: String(program.prefix(16)))
        )
    }

    /// Covers what ``hasCode(of:)`` compares, and the command.
    private var programHash: String {
        var bare: Service = Service(name: name, image: ImageReference(image)?.digest ?? image)
        (bare.process.command, bare.process.args, bare.files) = (process.command, process.args, files)
        let uploads: [String] = mounts.compactMap(\.contentImage?.description) + volumes.map(\.seed)
        return SpecificationHash(of: bare).description + uploads.joined()
    }

    /// The version of the project's files that the service mounts in a volume; nil if it has none.
    package func seed(in volume: VolumeID) -> String? {
        volumes.first { $0.name == volume.name && !$0.seed.isEmpty }?.seed
    }

    /// A seed is merged when a container starts, so a deploy is responsible for it only if it starts one.
    fileprivate func seedStep(in volume: VolumeID) -> StepLog.Step? {
        replicas > 0 && job?.runsOnDeploy != false ? seed(in: volume).map { StepLog.Step(seed: $0) } : nil
    }
}
