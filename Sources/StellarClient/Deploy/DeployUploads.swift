import StellarAPI
import StellarCompose
import StellarCore

/// The mounted files that a deploy has yet to send: large read-only ones as images, and writable ones as seeds of volumes.
struct DeployUploads: Sendable {
    private let client: ClusterClient
    private var content: ProjectContent = ProjectContent()
    private var seeds: VolumeSeeds?
    /// The images of read-only mounts that have been pushed, by the digests of their files. Sites share them.
    var pushedContent: [String: ImageReference] = [:]

    var hasContent: Bool { !content.isEmpty }
    var hasSeeds: Bool { seeds != nil }
    var createsVolumes: Bool { seeds?.createsVolumes == true }

    init(client: ClusterClient) { self.client = client }

    /// Reads the files of the read-only mounts, and names their images in the draft.
    ///
    /// - Parameter isImported: Whether a service's mount becomes a volume, because its files come from elsewhere.
    mutating func compareContent(
        of draft: inout DeployDraft,
        over deployed: App?,
        isImported: (Volume, Service) -> Bool,
        answers: inout DeployQuestions
    ) async throws {
        guard var project = draft.project else { return }
        let isNeeded: Bool = ProjectContent.isNeeded(for: project)
        project.app = draft.spec.app
        if isNeeded {
            let cacheDirectory: String? = answers.options.cacheDirectory
            content = try await client.call {
                try await ProjectContent(
                    preparing: &project,
                    over: deployed,
                    $0,
                    isImported: isImported,
                    cacheDirectory: cacheDirectory,
                    prompts: &answers
                )
            }
        }
        draft.project = project
        draft.spec.app = project.app
    }

    /// Compares the files of the writable mounts with their volumes, and names the seeds in the draft.
    mutating func compareSeeds(
        of draft: inout DeployDraft,
        over deployed: App?,
        imports: VolumeSeeds.Imports,
        answers: inout DeployQuestions
    ) async throws {
        guard let project = draft.project else { return }
        let options: DeployOptions = answers.options
        var local: VolumeSeeds = try VolumeSeeds(
            project,
            untracked: options.untracked,
            cacheDirectory: options.cacheDirectory
        )
        guard !local.isEmpty else { return }
        try await client.call { try await local.compare($0, over: deployed, imports: imports, prompts: &answers) }
        draft.spec.app = local.applied(to: draft.spec.app)
        seeds = local
    }

    /// Pushes the images of the large read-only mounts, and puts their digests into the app.
    mutating func sendContent(for app: inout App, progress: @escaping ClusterClient.ProgressHandler) async throws {
        guard hasContent else { return }
        var pushed: [String: ImageReference] = pushedContent
        try await client.call {
            try await content.upload(for: &app, pushed: &pushed, $0, progress: Self.report(to: progress))
        }
        pushedContent = pushed
        content = ProjectContent()
    }

    /// Creates the new volumes on the `nodes` of their replicas, and sends the seeds.
    mutating func sendSeeds(
        for draft: inout DeployDraft,
        on nodes: [ContainerID: String],
        onConflict: ConflictResolution?,
        progress: @escaping ClusterClient.ProgressHandler
    ) async throws {
        guard let pending = seeds else { return }
        let app: App = draft.spec.app
        draft.storedSeeds = try await client.call {
            try await pending.upload(
                for: app,
                on: nodes,
                onConflict: onConflict,
                $0,
                progress: Self.report(to: progress)
            )
        }
        seeds = nil
    }

    private static func report(to progress: @escaping ClusterClient.ProgressHandler) -> VolumeSeeds.Progress {
        { await progress(.upload(source: $0, sentBytes: $1, totalBytes: $2)) }
    }
}
