package import StellarCore

extension DesiredApp {
    /// The replicas that mount volumes, with those volumes, sorted by replica.
    package var volumeUsers: [(replica: ContainerID, volumes: [VolumeID])] {
        guard specs.contains(where: { $0.services.contains { !$0.volumes.isEmpty } }) else { return [] }
        return assignment.entries.compactMap { id, _ in
            var volumes = replica(id)?.declared.volumeIDs(of: id) ?? []
            // A `pre_start` step mounts the volumes of the new revision while the replica still runs the old one.
            if rollout?.stages[id.service]?.run?.replica == id {
                volumes = Set(volumes + (app.service(named: id.service)?.volumeIDs(of: id) ?? [])).sorted()
            }
            return volumes.isEmpty ? nil : (id, volumes)
        }
    }

    /// The replicas that mount a volume.
    package func replicas(using volume: VolumeID) -> [ContainerID] {
        volumeUsers.filter { $0.volumes.contains(volume) }.map(\.replica)
    }

    /// The combined standby policy of the services that mount `volume`: the most copies and the shortest times. nil if no
    /// service has a policy.
    package func standby(of volume: VolumeID) -> StandbyPolicy? {
        let policies = app.services(using: volume).compactMap(\.standby)
        guard let copies = policies.map(\.copies).max(), let every = policies.map(\.every).min() else { return nil }
        return StandbyPolicy(
            copies: copies,
            every: every,
            startAloneAfter: policies.compactMap(\.startAloneAfter).min()
        )
    }

    /// The shortest `max_freeze` of the services that mount any of `volumes`, because they are frozen together.
    package func maxFreeze(of volumes: [VolumeID]) -> Duration {
        volumes.flatMap { app.services(using: $0) }.map(\.maxFreeze).min() ?? Service.defaultMaxFreeze
    }

    /// The existing volumes that must be on the same node as `volume`, including itself. They are moved and copied together.
    package func volumes(tiedTo volume: VolumeID) -> [VolumeID] {
        guard let service = app.services(using: volume).first else { return [volume] }
        let replica = volume.replica ?? ContainerID(app: app.name, service: service.name, replica: 0)
        return app.volumes(tiedTo: replica, among: volumes.volumes).filter(volumes.exists)
    }

    /// The replicas without volumes that a host path ties to `replica`. During a rollout, the batches move them.
    private func hostPathPartners(of replica: ContainerID) -> [ContainerID] {
        guard rollout == nil, let service = app.service(named: replica.service), !service.dataMounts.isEmpty else {
            return []
        }
        let names = app.servicesSharingNode(with: service).filter(\.volumes.isEmpty).map(\.name)
        return assignment.entries.map(\.slot).filter { names.contains($0.service) }
    }

    /// Assigns each replica that mounts volumes to the node that holds those volumes, overriding the stored placement.
    package mutating func followVolumes() {
        for (replica, ids) in volumeUsers {
            moves[replica] = nil
            if let home = ids.lazy.compactMap({ [volumes] in volumes.primary(of: $0)?.node }).first {
                for partner in hostPathPartners(of: replica) where assignment[partner] == assignment[replica] {
                    assignment[partner] = home
                }
                assignment[replica] = home
            }
        }
        followNetworkLeaders()
    }

    /// Claims the volumes that do not exist yet for the nodes of their replicas. A node creates a volume only if such a claim
    /// tells it to, so a volume that was lost is never mistaken for a new one.
    ///
    /// - Parameters:
    ///   - includingDeleted: also claims volumes that were deleted. Only a user's command may do that.
    ///   - disk: returns a node's entry in ``Tables/volumeDisks``.
    /// - Returns: the new claims, which are also added to ``volumes``.
    package mutating func claimNewVolumes(includingDeleted: Bool, disk: (String) -> String?) -> [VolumeClaim] {
        var claims: [VolumeClaim] = []
        for (replica, ids) in volumeUsers {
            for id in ids where !volumes.exists(id) && (includingDeleted || volumes.claims(of: id).isEmpty) {
                let home = tiedHome(of: replica) ?? assignment[replica] ?? ""
                let epoch = volumes.epoch(of: id)
                // Derive the claim's id from a hash, so that two nodes that place the volume on the same disk write
                // identical claims instead of conflicting ones.
                let identity = fingerprint(of: "\(id) \(epoch) \(home) \(disk(home) ?? "")")
                var claim = VolumeClaim(volume: id, id: identity, epoch: epoch, generation: 0, node: home)
                claim.disk = disk(home)
                volumes.add([claim])
                claims.append(claim)
            }
        }
        followVolumes()
        return claims
    }

    /// The node that has the volumes of a replica, or of the services that must share its node.
    func tiedHome(of replica: ContainerID) -> String? {
        guard let service = app.service(named: replica.service) else { return nil }
        let isShared = !app.servicesSharingNode(with: service).isEmpty
        let tied =
            isShared ? app.volumes(tiedTo: replica, among: volumes.volumes) : service.volumeIDs(of: replica)
        return tied.lazy.compactMap { volumes.primary(of: $0)?.node }.first
    }

    /// Adds the volumes that images declare with `VOLUME` to the services' specs, so that other code needs no special case
    /// for them.
    ///
    /// - Parameter declared: the volume paths of each pulled image, by pinned image name.
    /// - Parameter previous: the app's previous spec. A service whose image has not been pulled yet keeps its image volumes
    ///   from that spec.
    package mutating func addImageVolumes(_ declared: [String: [String]], previous: App? = nil) {
        let known = imageVolumes.merging(declared) { _, new in new }
        imageVolumes = [:]
        var changed: App = app
        for (index, service) in pinned.services.enumerated() {
            imageVolumes[service.image] = known[service.image]
            let earlier = (service.volumes + (previous?.service(named: service.name)?.volumes ?? [])).filter(
                \.isOfImage
            )
            changed.services[index].setImageVolumes(known[service.image] ?? earlier.map(\.destination))
        }
        app = changed
    }

    /// Hints for the user, one for each volume that an image declares but the app file does not name.
    package var imageVolumeNotes: [String] {
        app.services.flatMap { service in
            service.volumes.filter(\.isOfImage).map {
                "the image of \(app.name).\(service.name) keeps data in \($0.destination), so its replicas stay on their nodes. "
                    + "Consider naming that volume in the app file: \"volumes\": [\"data:\($0.destination)\"]"
            }
        }
    }
}
