import ArgumentParser
import StellarAPI
import StellarClient
import StellarCompose
import StellarCore

/// Readies the cluster for `sctl run` of a service. Its output goes to standard error, because the rest is the command's.
struct ServiceRun {
    /// Has the options with which the checkout is read, built and deployed.
    let deploy: Deploy
    let client: ClusterClient
    /// `APP.SERVICE` or a replica.
    let name: String
    let startsDependencies: Bool

    private var app: String { ApplicationName.app(of: name) }
    private var service: String { Selection(name)?.service ?? "" }
    private var console: Console { deploy.console }

    /// Prepares a service that the user has named without a checkout.
    func prepareDeployed() async throws {
        guard startsDependencies, let deployed = try await client.existingApp(app)?.definition.decodedSpec else {
            return
        }
        try await startStopped(deployed.dependencies(of: service), of: deployed)
    }

    /// Prepares a service of the checkout, and points the command at the checkout's version unless the deployed one runs.
    ///
    /// - Parameter key: The service's name in the compose file.
    func prepare(_ command: inout ExecCommand, as key: String) async throws {
        var options: ComposeProject.Options = try deploy.input.options(enabling: [key], console: console)
        let drafts: [AppDocument] = options.drafts
        var lookups: DeployLookups = DeployLookups(client: client)
        try await lookups.addRememberedFiles(to: &options, in: ".")
        let current: ApplicationApp? = try await client.existingApp(app)
        let deployed: App? = current?.definition.decodedSpec
        if let current, let deployed, deployed.service(named: service) != nil, !deploy.build {
            try compare(options.drafts, with: current, as: key)
            return try await startStopped(deployed.dependencies(of: service), of: deployed)
        }
        try deploy.chooseFiles(in: &options, given: drafts)
        guard let project = try options.projects(console: console).first else { return }
        let dependencies: Set<String> = project.app.dependencies(of: service)
        if let deployed { try await startStopped(dependencies, of: deployed) }
        try await add(dependencies.filter { deployed?.service(named: $0) == nil }, of: project)
        let display: UploadProgress = deploy.makeDisplay()
        // The messages describe a deploy.
        let prepared: Deployment = try await client.prepareRun(of: service, in: project, options: deploy.deployOptions)
        {
            if case .warning = $0 { display.show($0) }
        }
        try await display.upload(prepared) { try await $0.upload(progress: $1) }.address(&command)
    }

    /// Says if the checkout differs from the deployed version. Throws if it lacks one of the app's files.
    private func compare(_ drafts: [AppDocument], with current: ApplicationApp, as key: String) throws {
        if let missing = drafts.flatMap(\.diagnostics).filter(\.isAboutMissingFile).nonEmpty {
            throw Failure(
                missing,
                notes: ["To run the deployed service without these files, write \(name) instead of \(key)."]
            )
        }
        guard let project = drafts.first.flatMap({ try? ComposeProject($0) }),
            let difference = project.describeDifference(of: service, from: current)
        else { return }
        console.note(
            "Running the deployed version of \(key), but \(difference). To run that instead, add --build.".singleLine
        )
    }

    private func startStopped(_ dependencies: Set<String>, of deployed: App) async throws {
        guard startsDependencies else { return }
        let idle: [String] = deployed.services.filter { dependencies.contains($0.name) && $0.replicas == 0 }.map(\.name)
        for name in try await deploy.inStartOrder(idle.map { "\(app).\($0)" }) {
            do {
                try await deploy.follow(deploy.progress.progress) { [client] in
                    try await client.start(name, progress: $0)
                }
            } catch let error as StellarError where error.code == .failedPrecondition {
                // For example, it is scaled to 0.
                console.warn(error.message)
            }
        }
    }

    /// Deploys the dependencies that the app lacks, and leaves its other services as they are.
    private func add(_ missing: Set<String>, of project: ComposeProject) async throws {
        guard startsDependencies, !missing.isEmpty else { return }
        var options: DeployOptions = deploy.deployOptions
        options.services = missing
        options.includesDependencies = false
        console.note("Deploying \(missing.sorted().joined(separator: ", ")), which \(service) depends on")
        let display: UploadProgress = deploy.makeDisplay()
        let prepared: Deployment = try await client.prepare(project, options: options, progress: display.show)
        let uploaded: Deployment = try await display.upload(prepared) { try await $0.upload(progress: $1) }
        try await deploy.follow(deploy.progress.progress.brief, creating: app) { try await uploaded.run(progress: $0) }
    }
}
