import StellarAPI
package import StellarCompose
import StellarCore
import StellarTransfer
import SwiftProtobuf

/// The steps that compare a deploy with the cluster and ask its questions. None of them changes the cluster.
///
/// Each caller chooses its steps, and ends with ``askQuestions()``. `Deployment.prepare(using:)` has them all, in order.
struct DeployPreparation {
    var deployment: Deployment
    /// nil if the app is new.
    private let current: ApplicationApp?
    private let deployed: App?
    /// Where the deployed app came from.
    private let origin: Provenance?
    /// Set by ``recordCheckout(at:)``, unless the app was made in code.
    private var checkout: ProjectComparison?
    /// Why the cluster has refused the plan, if a step has asked for one.
    private var refusal: (any Error)?

    private var app: App { deployment.draft.spec.app }
    private var project: ComposeProject? { deployment.draft.project }

    /// Checks the expected version, and merges the deploy with the app that the cluster has.
    init(_ deployment: Deployment, over current: ApplicationApp?) throws {
        self.deployment = deployment
        self.current = current
        deployed = current?.definition.decodedSpec
        origin = current.flatMap { Provenance($0.definition.provenance) }
        try checkVersion()
        self.deployment.draft.merge(with: deployed)
        self.deployment.replacedApp = deployed
    }

    /// Finds a conflict before any question is asked. The node checks again when it deploys.
    private func checkVersion() throws {
        // The node reports version 0 for an app whose history it has not received yet.
        guard let expected = deployment.answers.options.expectedVersion, current?.version != 0 else { return }
        guard Int(current?.version ?? 0) != expected else { return }
        let state: String = current.map { "is at version \($0.version)" } ?? "does not exist"
        let wanted: String = expected == 0 ? "a new app" : "version \(expected)"
        let advice: String =
            current == nil
            ? "to create it, expect version 0" : "look at the changes (\(Remedy("history", app.name))), and try again"
        throw StellarError(.aborted, "\(app.name) \(state), but this deploy expects \(wanted); \(advice)")
    }

    // MARK: The checkout

    /// Records where the deploy comes from, and gives the advice that is new.
    ///
    /// - Parameter commit: The commit of the code that is deployed, if that is known.
    mutating func recordCheckout(at commit: GitCommit?) async {
        guard let project else {
            deployment.draft.provenance.checkout = origin?.checkout ?? ""
            deployment.draft.provenance.inputs = origin?.inputs ?? [:]
            return
        }
        deployment.answers.earlierAdvice = origin?.advice ?? []
        for (text, identity) in project.advice { await deployment.answers.advise(text, identity: identity) }
        let comparison: ProjectComparison = ProjectComparison(project, at: commit, with: origin)
        deployment.draft.provenance = comparison.provenance
        checkout = comparison
    }

    /// Gives each build its environment's file if the user has allowed that, and records what goes into the images.
    mutating func recordBuilds() async {
        guard let project, project.document.compose != nil else { return }
        let record: BuildRecord = BuildRecord(of: app.name, in: origin)
        let selected: Set<String>? = deployment.draft.selection.services
        for service in project.app.services where selected?.contains(service.name) != false {
            guard let build = service.build else { continue }
            var file: BuildEnvFile? = project.envFile(forBuildOf: service)
            if let offered = file, !deployment.answers.options.givesEnvFileToBuilds,
                !record.hasEnvFile(for: service.name)
            {
                let name: String = offered.source.pathParts.last ?? ""
                await deployment.answers.advise(
                    "warning: the build of \(service.name) has no .env. To give it \(name) under that name, "
                        + "add --allow env-in-build"
                )
                file = nil
            }
            if let file, let image = app.service(named: service.name)?.image {
                deployment.images.give(file, toBuildOf: image)
            }
            deployment.buildSettings[service.name] = BuildRecord.settings(of: build, envFile: file?.source)
        }
        for service in app.services {
            let entries: [String: String] =
                deployment.buildSettings[service.name].map { record.entries(for: $0, of: service.name) }
                ?? (selected?.contains(service.name) == false ? record.entries(of: service.name) : [:])
            guard !entries.isEmpty else { continue }
            var provenance: Provenance = deployment.draft.provenance
            provenance.inputs.merge(entries) { _, new in new }
            guard provenance.isWithinLimits else {
                await deployment.answers.advise(
                    "warning: the project has too many variables to record those of \(service.name), so a promotion cannot compare them"
                )
                continue
            }
            deployment.draft.provenance = provenance
        }
    }

    /// Throws if the deploy would replace the app or the data of another project or environment.
    func checkEnvironment() async throws {
        guard let project, let checkout else { return }
        try project.checkFiles(against: deployed, isSameProject: checkout.knowsRunningCommit)
        try await project.checkHostDirectories(with: deployment.client)
    }

    /// Finds the signs of the wrong checkout: an unexpected new app, missing commits and other variables.
    mutating func reviewCheckout() async throws {
        guard let project, let checkout else { return }
        if current == nil, let risk = project.creationRisk { deployment.answers.add([risk]) }
        deployment.answers.add(try checkout.risks())
        guard let source = deployment.promotion, let tested = source.commit, let local = project.commit,
            local.hash != tested.hash
        else { return }
        // The settings must not go back either.
        if checkout.commitRisk == nil, let risk = ProjectComparison(project, at: local, with: origin).commitRisk {
            deployment.answers.add([risk])
        }
        await deployment.answers.warn(
            "\(source.app) runs \(tested.abbreviated), but the settings come from this checkout, at \(local.abbreviated)"
        )
    }

    // MARK: The deployed app

    /// Finds the host names and the services with data that the app would lose.
    mutating func reviewRemovals() async throws {
        guard let deployed else { return }
        let removesService: Bool = deployed.services.contains { app.service(named: $0.name) == nil }
        let volumes: [VolumeID] = removesService ? try await deployment.client.volumeIDs(of: app.name) : []
        let risks: [DeployRisk] = DeployRisk.all(replacing: deployed, with: deployment.draft.spec, volumes: volumes)
        deployment.answers.add(risks)
    }

    /// Keeps the preference for the node on which Docker ran the app.
    mutating func keepDockerNode() {
        guard let deployed else { return }
        deployment.draft.spec.app.labels[Placement.dockerNodeLabel] = deployed.labels[Placement.dockerNodeLabel]
    }

    /// Keeps each image that was copied from Docker, until another one is named, built, pushed or pulled.
    mutating func keepDockerImages(using lookups: inout DeployLookups) async throws {
        let built: [String] = deployment.builds.map(\.image)
        for (index, service) in app.services.enumerated() {
            let copy: String = DockerOrigin.copiedImage(of: service, in: app.name)
            guard deployed?.service(named: service.name)?.image.hasPrefix(copy) == true, service.pullPolicy != .always,
                try await lookups.imageNames().union(built).isDisjoint(with: service.pushedNames(in: app.name))
            else { continue }
            if deployment.pulls.contains(service.name), service.pullPolicy != .never {
                // An image that was built on the Docker host must not keep the others from being pulled.
                if try await lookups.image(named: service.image).inRegistry { continue }
                await deployment.answers.warn("cannot pull \(service.image): its registry lacks it, or is unreachable")
            }
            deployment.draft.spec.app.services[index].image = copy
            await deployment.answers.note("\(service.name) keeps the image that was copied from Docker")
        }
    }

    // MARK: The mounted files

    /// Compares the read-only mounts. See ``DeployUploads``.
    mutating func compareContent(isImported: (Volume, Service) -> Bool = { _, _ in false }) async throws {
        try await deployment.uploads.compareContent(
            of: &deployment.draft,
            over: deployed,
            isImported: isImported,
            answers: &deployment.answers
        )
    }

    /// Compares the writable mounts. See ``DeployUploads``.
    mutating func compareSeeds(imports: VolumeSeeds.Imports = VolumeSeeds.Imports()) async throws {
        try await deployment.uploads.compareSeeds(
            of: &deployment.draft,
            over: deployed,
            imports: imports,
            answers: &deployment.answers
        )
    }

    // MARK: The finished spec

    /// Says what the deploy changes, and finds the risks of those changes.
    mutating func reviewChanges() async throws {
        let newImages: [String] = deployment.images.names
        let summary: DeploySummary = DeploySummary(
            old: deployed,
            new: app,
            newImages: Set(app.services.filter { newImages.contains($0.image) }.map(\.name)),
            inactive: deployment.draft.spec.inactiveServices,
            commit: checkout?.commitSummary
        )
        for line in summary.lines { await deployment.answers.note(line) }
        for warning in app.warningsAboutGlobalData { await deployment.answers.warn(warning) }
        let review: DeployReview = DeployReview(new: app, old: deployed, hasImages: newImages.isEmpty)
        if review.needsPlan { await askForPlan() }
        if let refusal, !review.acceptsRefusal { throw refusal }
        let risks: [DeployRisk] = review.risks(given: deployment.lastCheck?.plan)
        deployment.answers.add(risks)
    }

    /// Asks about all risks at once, unless the cluster would refuse the deploy anyway.
    mutating func askQuestions() async throws -> Deployment {
        if !deployment.answers.openRisks.isEmpty {
            await askForPlan()
            // A new app file may need another that is about to be deployed too.
            let mayPassLater: Bool = deployed == nil && project?.document.composeName == nil
            if let refusal, !mayPassLater || (refusal as? StellarError)?.code == .permissionDenied { throw refusal }
        }
        try await deployment.answers.confirmRisks()
        return deployment
    }

    /// Has the cluster check the deploy, unless an earlier step has.
    private mutating func askForPlan() async {
        guard deployment.lastCheck == nil, refusal == nil else { return }
        do {
            let plan: ApplicationPlanResponse = try await deployment.check()
            deployment.lastCheck = (plan: plan, time: ContinuousClock.now)
        } catch {
            refusal = error
        }
    }
}

extension ComposeProject {
    /// The commit that is checked out. Blocking.
    var commit: GitCommit? { directory.realPath.flatMap(GitCommit.checkedOut) }

    /// The warnings and notes from loading, each with an identity that does not change if lines move.
    package var advice: [(text: String, identity: String)] {
        let messages = Dictionary(grouping: document.diagnostics, by: \.severity)
        // A warning without a key is about this machine's files or variables, and not about the project.
        let warnings = (messages[.warning] ?? []).filter { !$0.path.isEmpty }.map {
            ("warning: \($0)", $0.path + $0.message)
        }
        let ignored = Set((messages[.ignored] ?? []).map(\.message)).sorted().joined(separator: ", ").nonEmpty
        let notes =
            (messages[.note] ?? []).map(\.message) + (ignored.map { ["Ignored, no action needed: \($0)"] } ?? [])
        return warnings + notes.map { ($0, $0) }
    }
}
