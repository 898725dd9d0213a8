import StellarAPI
import StellarCompose
import StellarCore
import StellarPlatform
import SwiftProtobuf

/// The request that a deploy will send to the cluster. The steps of the preparation and the uploads fill it in.
struct DeployDraft: Sendable {
    var spec: AppSpec
    /// nil for an app that was made in code.
    var project: ComposeProject?
    private(set) var selection: ServiceSelection
    var provenance: Provenance = Provenance()
    /// The files that wait in the cluster for an offline node.
    var storedSeeds: [ApplicationStoredSeed] = []
    /// Whether the deploy fails if the replicas of a new app do not keep running.
    var watchesStartup: Bool = true
    /// Whether a plan must allow for volumes and images that have yet to be imported.
    var isBeforeImport: Bool = false
    private let statedReplicas: [String]

    var name: String { spec.app.name }

    init(_ spec: AppSpec, in project: ComposeProject?, options: DeployOptions) throws {
        self.spec = spec
        self.project = project
        selection = try ServiceSelection(options, in: spec.app, composeName: project?.document.composeName)
        statedReplicas = selection.statedReplicas(including: project?.servicesWithEditedReplicas ?? spec.app.services)
        guard UInt32(exactly: options.expectedVersion ?? 0) != nil else {
            throw StellarError(.invalidArgument, "the expected version must be a number from the app's history, or 0")
        }
        if let services = selection.services { self.project?.limitUploads(to: services) }
        project?.document.compose?.selection.record(in: &self.spec.app)
        self.spec.app.unscopedVolumes.formUnion(project?.document.unscopedVolumes ?? [])
    }

    /// Takes over the services and settings of the deployed app that this deploy leaves as they are.
    mutating func merge(with deployed: App?) {
        if let deployed, project?.document.composeName != nil { spec.app.keepHostMounts(of: deployed) }
        selection.apply(to: &spec, over: deployed)
        // An app that was made in code or exported must not make the cluster forget which files the app comes from.
        if project?.document.compose == nil { deployed.flatMap(FileSelection.init)?.record(in: &spec.app) }
    }

    func request(with answers: DeployQuestions) -> ApplicationCreateRequest {
        var request: ApplicationCreateRequest = ApplicationCreateRequest(spec)
        request.files = project?.files ?? []
        request.secrets = project?.secrets ?? [:]
        request.storedSeeds = storedSeeds
        request.keepDigests = project.map { $0.document.composeName != nil } ?? true
        request.pull = selection.pulls
        request.onlyServices = selection.services?.sorted() ?? []
        request.statedReplicas = statedReplicas
        request.startStopped = answers.options.startsStopped || answers.options.renewsAnonymousVolumes
        request.provenance = ApplicationProvenance(provenance)
        request.provenance.advice = answers.advice.sorted()
        request.allowEmptyVolumes = answers.options.allowsEmptyVolumes
        request.allowSplitData = answers.accepts(.splitData)
        request.allowMigratedData = answers.accepts(.migratedData)
        request.watchStartup = watchesStartup
        if let version = answers.options.expectedVersion { request.expectedVersion = UInt32(version) }
        if let backsUp = answers.options.backsUp { request.backup = backsUp }
        return request
    }

    /// The dry run of ``request(with:)``.
    func planRequest(with answers: DeployQuestions) -> ApplicationPlanRequest {
        var plan: ApplicationPlanRequest = ApplicationPlanRequest()
        plan.create = request(with: answers)
        plan.emptySecrets = plan.create.secrets.filter { Secret.isBlank($0.value) }.keys.sorted()
        // A site gets a new deploy ID only if its plan has a change, which may be the value of a secret.
        if spec.app.site == nil { plan.create.secrets = plan.create.secrets.mapValues { _ in .init() } }
        plan.beforeImport = isBeforeImport
        plan.oneOff = answers.options.isOneOff
        plan.showValues = answers.options.showsValues
        return plan
    }
}
