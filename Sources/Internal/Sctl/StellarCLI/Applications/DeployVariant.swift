import StellarClient
import StellarCompose

/// The steps in which ``Deploy`` and ``ApplicationsCreate`` differ. ``Deploy/deploy(as:)`` has the others.
protocol DeployVariant {
    typealias Runner = @Sendable (@escaping ClusterClient.ProgressHandler) async throws -> DeployResult

    /// Settles which files to read, given a first reading of them.
    func chooseFiles(in options: inout ComposeProject.Options, given drafts: [AppDocument]) throws

    func prepare(
        _ project: ComposeProject,
        with client: ClusterClient,
        lookups: DeployLookups,
        display: UploadProgress
    ) async throws -> Deployment

    func beginMove(
        of project: ComposeProject,
        with client: ClusterClient,
        display: UploadProgress
    ) async throws -> DockerDeployment

    /// Calls `run`, and prints its progress and result.
    func show(deployOf app: String, _ run: @escaping Runner) async throws
}
