import StellarAPI
package import StellarCompose
import StellarCore

extension ClusterClient {
    /// Prepares a deploy like the original `apps create`, which reviews nothing and does not watch the replicas of a new app.
    package func prepareOriginalCreate(
        _ project: ComposeProject,
        options: DeployOptions,
        lookups: DeployLookups,
        progress: @escaping ProgressHandler
    ) async throws -> Deployment {
        var lookups: DeployLookups = lookups
        var deployment: Deployment = try await Deployment(
            resolving: project,
            using: &lookups,
            options: options,
            progress: progress
        )
        deployment.draft.watchesStartup = false
        let current: ApplicationApp? = deployment.dependsOnDeployedApp ? try await lookups.currentApp() : nil
        var steps: DeployPreparation = try DeployPreparation(deployment, over: current)
        await steps.recordCheckout(at: deployment.commit)
        try await steps.keepDockerImages(using: &lookups)
        try await steps.compareContent()
        try await steps.compareSeeds()
        return try await steps.askQuestions()
    }
}

extension Deployment {
    /// Whether the deploy has files or options that cannot do without the deployed app. The original had none of them.
    fileprivate var dependsOnDeployedApp: Bool {
        project.map(ProjectContent.isNeeded) == true || !spec.app.seededVolumes.isEmpty
            || draft.selection.services != nil || answers.options.expectedVersion != nil || answers.options.recreates
    }
}
