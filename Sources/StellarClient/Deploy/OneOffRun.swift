package import StellarAPI
package import StellarCompose
import StellarCore
import SwiftProtobuf

// `sctl run` of a checkout's service. It is prepared as a deploy of that service, which is then never committed.
extension ClusterClient {
    /// - Parameter name: The service's name in the project's app.
    package func prepareRun(
        of name: String,
        in project: ComposeProject,
        options: DeployOptions,
        progress: @escaping ProgressHandler
    ) async throws -> Deployment {
        var lookups: DeployLookups = DeployLookups(client: self, app: project.app.name)
        let deployed: App? = try await lookups.currentApp()?.definition.decodedSpec
        var (project, options): (ComposeProject, DeployOptions) = (project, options)
        for (index, service) in project.app.services.enumerated() where service.name == name {
            project.app.services[index] = service.runningOnce(in: deployed)
            guard !service.isGlobal else { continue }
            options.replicas = [name: max(deployed?.service(named: name)?.replicas ?? 1, 1)]
        }
        options.services = [name]
        options.includesDependencies = false
        options.startsStopped = true
        options.isOneOff = true
        return try await prepare(project, options: options, lookups: lookups, progress: progress)
    }
}

extension Deployment {
    /// Makes a command run in the service of `prepareRun`, once that has been uploaded.
    package func address(_ command: inout ExecCommand) async throws {
        let nodes: [ContainerID: String] = try await plannedNodes().filter {
            draft.selection.named.contains($0.key.service)
        }
        command.node = command.node ?? nodes.min { $0.key < $1.key }?.value
        command.undeployed = draft.request(with: answers)
    }
}

extension Service {
    /// The service with the ports and the writable mounts that the app has now, because a run must not change those.
    fileprivate func runningOnce(in deployed: App?) -> Service {
        var service: Service = self
        service.ports = deployed?.service(named: name)?.ports ?? []
        service.endpoints = deployed?.service(named: name)?.endpoints ?? []
        let seeded: [Volume] = Array((deployed?.seededVolumes ?? [:]).values)
        for (index, volume) in volumes.enumerated() where !volume.source.isEmpty {
            service.volumes[index].seed = seeded.first { $0.name == volume.name }?.seed ?? volume.seed
        }
        return service
    }
}

extension ComposeProject {
    /// Says how a service of this checkout differs from the deployed one; nil if nothing suggests that it does. Blocking.
    ///
    /// Mounted directories and the sources of an image count by their commit, because reading them would delay the command.
    package func describeDifference(of name: String, from current: ApplicationApp) -> String? {
        guard let own = app.service(named: name),
            var running = current.definition.decodedSpec?.service(named: name)
        else { return nil }
        func mounts(_ service: Service) -> Set<String> {
            let volumes: [String] = service.volumes.filter { !$0.isOfImage }.map(\.destination)
            return Set(volumes + service.mounts.map(\.destination) + service.files.map(\.destination))
        }
        running.process.recreations = own.process.recreations
        let (image, deployedImage): (ImageReference?, ImageReference?) = (
            ImageReference(own.image), ImageReference(running.image)
        )
        let hasOtherImage: Bool = deployedImage?.isPushed == false && image?.unpinned != deployedImage?.unpinned
        let parts: [(name: String, differs: Bool)] = [
            ("image", hasOtherImage), ("variables", own.process.env != running.process.env),
            ("command or user", own.process.withoutVariables != running.process.withoutVariables),
            ("mounts", mounts(own) != mounts(running)),
            (
                "mounted files",
                own.files.contains { file in running.files.contains { $0.destination == file.destination && $0 != file }
                }
            ),
        ]
        if let names = parts.filter(\.differs).map(\.name).nonEmpty {
            return "this checkout differs in its \(names.joined(separator: " and "))"
        }
        guard
            own.build != nil || own.volumes.contains(where: { !$0.source.isEmpty })
                || own.mounts.contains(where: { $0.contentPath != nil })
        else { return nil }
        let (local, tested): (GitCommit?, GitCommit?) = (commit, Provenance(current.definition.provenance)?.commit)
        if let local, let tested, local.hash == tested.hash, !local.isDirty, !tested.isDirty { return nil }
        return "this checkout may have other code"
    }
}

extension Service.Process {
    fileprivate var withoutVariables: Service.Process {
        var process: Service.Process = self
        process.env = []
        return process
    }
}
