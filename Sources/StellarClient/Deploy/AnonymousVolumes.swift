import StellarAPI
package import StellarCore

extension App {
    /// Whether the user never named a volume: an image declares it, or a compose file gives only its path.
    package func isAnonymous(_ volume: VolumeID) -> Bool {
        guard let owner = volume.replica.flatMap({ service(named: $0.service) }), !owner.isGlobal else { return false }
        return volume.isOfImage || unscopedVolumes.contains(volume.name)
    }
}

extension Deployment {
    /// The existing volumes that ``DeployOptions/renewsAnonymousVolumes`` replaces.
    package func volumesToRenew() async throws -> [VolumeID] {
        guard answers.options.renewsAnonymousVolumes else { return [] }
        let named: Set<String> = draft.selection.named
        return Set(try await client.volumeIDs(of: name)).sorted().filter {
            spec.app.isAnonymous($0) && (named.isEmpty || named.contains($0.replica?.service ?? ""))
        }
    }

    /// Stops the services with such volumes, and moves those to the trash. The deploy then creates new ones.
    func renewVolumes(progress: @escaping ClusterClient.ProgressHandler) async throws {
        guard let volumes = try await volumesToRenew().nonEmpty else { return }
        // A deploy that the cluster would refuse must stop nothing.
        _ = try await check()
        let running: [Service] = try await client.existingApp(name)?.definition.decodedSpec?.services ?? []
        for service in running
        where service.replicas > 0 && volumes.contains(where: { $0.replica?.service == service.name }) {
            try await client.stop("\(name).\(service.name)")
        }
        let failures: [(volume: String, error: StellarError)] = try await client.deleteVolumes(
            volumes.map(\.description)
        )
        for volume in volumes where !failures.contains(where: { $0.volume == volume.description }) {
            await progress(
                .message(
                    "Renewing \(volume). To get its data back within a day: \(Remedy("volumes", "undelete", volume))"
                )
            )
        }
        if let failure = failures.first { throw failure.error }
        await progress(
            .message(
                "The old version has stopped. If this deploy fails, return to it with: \(Remedy("rollback", name))"
            )
        )
    }
}
