import ArgumentParser
import StellarClient
import StellarCompose

/// The original's name for ``Deploy``. Like the original, it reviews nothing, and does not watch the replicas of a new app.
struct ApplicationsCreate: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "create",
        abstract: Deploy.configuration.abstract,
        usage: "sctl [global options] applications create [--file <path> ...] [options]",
        discussion: Deploy.configuration.discussion
    )

    @OptionGroup var command: Deploy

    var globals: GlobalOptions { command.globals }

    func run() async throws { try await command.deploy(as: self) }
}

extension ApplicationsCreate: DeployVariant {
    /// It does not ask about an override file.
    func chooseFiles(in options: inout ComposeProject.Options, given drafts: [AppDocument]) {}

    func prepare(
        _ project: ComposeProject,
        with client: ClusterClient,
        lookups: DeployLookups,
        display: UploadProgress
    ) async throws -> Deployment {
        try await client.prepareOriginalCreate(
            project,
            options: command.deployOptions,
            lookups: lookups,
            progress: display.show
        )
    }

    func beginMove(
        of project: ComposeProject,
        with client: ClusterClient,
        display: UploadProgress
    ) async throws -> DockerDeployment {
        try await DockerDeployment(
            project,
            client: client,
            options: command.deployOptions,
            isReviewed: false,
            progress: display.show
        )
    }

    func show(deployOf app: String, _ run: @escaping Runner) async throws {
        try await follow(command.progress.progress, creating: app, run)
        try await reportApp(app)
    }
}
