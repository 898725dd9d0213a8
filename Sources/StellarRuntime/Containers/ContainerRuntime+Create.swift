import FoundationEssentials
import Logging
import StellarCore
import StellarRPC
import StellarSystem
import SwiftProtobuf

extension ContainerRuntime {
    /// Creates a container, ready for ``start(_:log:)``. Pull its image first.
    ///
    /// Cancellation does not interrupt a creation that has begun.
    ///
    /// - Throws: `StellarError`:
    ///   - `invalidArgument` if a setting is invalid.
    ///   - `notFound` if the image is missing.
    ///   - `failedPrecondition` if the image is not unpacked, the user or a mount's source does not exist, there is no
    ///     command to run, or the host lacks a capability.
    ///   - `resourceExhausted` if the disk has no room for the container's files.
    ///   - `alreadyExists` if a container has this ID.
    public func create(_ specification: ContainerSpecification) async throws {
        if specification.isReplica { return try await createIfMissing(specification) }
        let valid = try specification.validated()
        try await uninterrupted { [self] in
            try await creating.withLock(valid.id) {
                guard try await ifPresent({ try await record(valid.id) }) == nil else {
                    throw StellarError(
                        .alreadyExists,
                        "container \"\(valid.id)\" exists: delete it, or choose another ID"
                    )
                }
                try await createIfMissing(valid)
            }
        }
    }

    /// Creates a container's snapshot and record.
    ///
    /// Idempotent: an existing Stellar container with this ID is left unchanged. After a crash partway through, call it
    /// again to finish, or call ``delete(_:)`` to undo it.
    private func createIfMissing(_ specification: ContainerSpecification) async throws {
        let clock = ContinuousClock()
        let begin = clock.now
        let id = specification.id
        let service = specification.service
        async let runtime = runtimeName(service.runtime)
        let image = try await imageConfiguration(specification.image)
        let configured = clock.now

        let isMapped = service.userNamespace == .auto
        if isMapped || !specification.files.isEmpty {
            // Start over after an interrupted attempt: its files may be incomplete, and the layers of a snapshot with new
            // owners cannot be read without a mount.
            if let present = try await ifPresent({ try await self.record(id) }), Self.isOurs(present.labels) { return }
            await removeUnrecorded(id, of: service)
            try await ContainerFile.remove(specification.files.map(\.path))
        }
        async let snapshot = prepareSnapshot(
            id,
            on: image.chainID?.description ?? "",
            snapshotter: service.snapshotter,
            image: specification.image
        )
        var user: ImageUser?
        if !ImageUser.needsFiles(service.process, image: image.user), service.additionalGroups.isEmpty {
            user = try specified(specification) { () throws(StellarError) in try ImageUser.resolve(service.process) }
        }
        // Create the snapshot before the record, so that a record always implies a snapshot.
        let mounts = try await snapshot
        let prepared = clock.now
        do {
            if !specification.isReplica, specification.hosts == nil {
                try await blocking { try LayeredRoot(mounts: mounts)?.addDefaultHosts() }
            }
            let owner = if let user { user } else { try await lookUp(service, image, in: mounts) }
            var record = ContainerdContainersContainer()
            record.id = id
            record.image = specification.image
            record.labels = specification.labels
            record.labels[Self.stopSignalLabel] = service.stopSignal ?? image.stopSignal
            if service.requiredImages.count > 1 { record.labels[Self.contentLabel] = "true" }
            record.runtime.name = try await runtime
            record.spec = try await encodedSpecification(specification, image: image, user: owner, mounts).any
            record.snapshotter = service.snapshotter
            record.snapshotKey = id
            record.extensions = specification.extensions.mapValues(\.any)
            var options = ContainerdRuncOptions()
            if isMapped { try await mapUsers(of: &record, options: &options, specification, mounts) }
            if let secrets, secrets.hasEnvironment(id) { options.binaryName = secrets.wrapper }
            if options != ContainerdRuncOptions() {
                let typeURL = ContainerdRuncOptions.protoMessageName
                record.runtime.options =
                    ContainerInfo.Document(typeURL: typeURL, value: try options.serializedBytes()).any
            }
            // The native snapshotter has copied the image, and the container restarts from that copy after a reboot.
            if mounts.first?.type == "bind" { try await SnapshotFlush.flush(mounts, name: "container \"\(id)\"") }
            try await createRecord(record)
        } catch {
            await removeUnrecorded(id, of: service)
            throw error
        }
        self.prepared.keep(isMapped ? OwnerShift.mounts(mounts) : mounts, for: id)
        logger.debug(
            "container created",
            metadata: [
                "id": "\(id)", "image": "\(begin.duration(to: configured))",
                "snapshot": "\(configured.duration(to: prepared))", "record": "\(prepared.duration(to: clock.now))",
            ]
        )
    }

    /// The label that holds the host user ID of the container's root user, if the container has a user namespace.
    static let mappingLabel = "stellar.io/userns"

    /// Makes the container's root user the owner of its files and of the pipes behind `/dev/stdout`.
    private func mapUsers(
        of record: inout ContainerdContainersContainer,
        options: inout ContainerdRuncOptions,
        _ specification: ContainerSpecification,
        _ mounts: [ContainerdMount]
    ) async throws {
        let mapping = UserMapping(container: record.id)
        try await blocking {
            try self.specified(specification) { () throws(StellarError) in try OwnerShift.shift(root: mounts, mapping) }
        }
        options.ioUid = mapping.hostID
        options.ioGid = mapping.hostID
        record.labels[Self.mappingLabel] = "\(mapping.hostID)"
    }

    /// Removes the snapshot of a failed create, unless an existing container uses it.
    private func removeUnrecorded(_ id: String, of service: Service) async {
        do {
            _ = try await record(id)
        } catch  where says(error, .notFound) {
            let contents = service.mounts.indices.filter { service.mounts[$0].contentImage != nil }
            for key in [id] + contents.map({ Self.contentKey(of: id, mount: $0) }) {
                try? await removeSnapshot(key, snapshotter: service.snapshotter)
            }
        } catch {
            // containerd is unreachable, so leave the snapshot for `sweep`.
            logger.debug("snapshot left behind", metadata: ["id": "\(id)", "error": "\(error)"])
        }
    }

    /// containerd's standard label for the stop signal, which `ctr` also uses.
    static let stopSignalLabel = "io.containerd.image.config.stop-signal"

    /// Creates the record, unless Stellar already has one with this ID.
    private func createRecord(_ record: ContainerdContainersContainer) async throws {
        do {
            try await addRecord(record)
        } catch  where says(error, .alreadyExists) {
            let present = try await self.record(record.id)
            guard Self.isOurs(present.labels) else {
                throw StellarError(
                    .alreadyExists,
                    "container \"\(record.id)\" exists in containerd's namespace \"\(namespace)\" "
                        + "and is not managed by Stellar: choose another name, "
                        + "or delete it with ctr -n \(namespace) containers delete \(record.id)"
                )
            }
        }
    }

    /// - Throws: `StellarError` `alreadyExists` if any container has this ID.
    func addRecord(_ record: ContainerdContainersContainer) async throws {
        var request = ContainerdContainersCreateContainerRequest()
        request.container = record
        try await call(ContainersMethod.create, request, naming: "container \"\(record.id)\"")
    }

    /// Whether the labels mark a container that Stellar created.
    static func isOurs(_ labels: [String: String]) -> Bool {
        labels.keys.contains { $0.hasPrefix("stellar.io/") }
    }

    /// Looks up the service's user in the image's files.
    private func lookUp(
        _ service: Service,
        _ image: ImageConfiguration,
        in mounts: [ContainerdMount]
    ) async throws -> ImageUser {
        guard let root = LayeredRoot(mounts: mounts) else {
            // Numeric ids need no file.
            let kind = mounts.first?.type ?? "unknown"
            do {
                return try ImageUser.resolve(service.process, image: image.user).adding(
                    groups: service.additionalGroups
                )
            } catch {
                throw StellarError(
                    .failedPrecondition,
                    "service \"\(service.name)\": cannot look up users in snapshotter \"\(service.snapshotter)\" "
                        + "(mounts of type \"\(kind)\"): set uid and gid as numbers"
                )
            }
        }
        let (passwd, group) = try await blocking {
            (try root.contents("/etc/passwd"), try root.contents("/etc/group"))
        }
        do {
            return try ImageUser.resolve(service.process, image: image.user, passwd: passwd, group: group)
                .adding(groups: service.additionalGroups, file: group)
        } catch {
            throw StellarError(.failedPrecondition, "service \"\(service.name)\": \(error)".withoutRemedies)
        }
    }

    private func volumes(
        _ specification: ContainerSpecification,
        user: ImageUser,
        root: [ContainerdMount]
    ) async throws -> [StellarCore.Mount] {
        let service = specification.service
        guard !(service.volumes + specification.scratchVolumes).isEmpty, let mounter = volumeMounter,
            let id = ContainerID(specification.id)
        else { return [] }
        let replica: ContainerID = specification.volumeOwner ?? id
        let others = try await containers(filters: []).filter {
            $0.id != specification.id && ContainerID($0.id)?.app == replica.app
        }
        return try await blocking {
            try self.specified(specification) { () throws(StellarError) in
                let files: LayeredRoot? = LayeredRoot(mounts: root)
                let scratch: [StellarCore.Mount] = try mounter.scratchMounts(
                    of: specification.scratchVolumes,
                    for: id,
                    root: files,
                    owner: user,
                    isMapped: service.userNamespace == .auto
                )
                return try mounter.mounts(of: service, replica: replica, root: files, owner: user, others: others)
                    + scratch
            }
        }
    }

    /// Writes the container's files and returns their mounts.
    private func files(
        _ specification: ContainerSpecification,
        user: ImageUser,
        mapping: UserMapping?,
        beside others: [StellarCore.Mount]
    ) async throws -> [StellarCore.Mount] {
        let mounts = specification.files.map(\.mount)
        let all = others + mounts
        // Inner files come first, so that a directory can tell whether their mount points are files or directories.
        let files = specification.files.sorted {
            $0.settings.destination.pathParts.count > $1.settings.destination.pathParts.count
        }
        for file in files {
            try await blocking {
                try self.specified(specification) { () throws(StellarError) in
                    try file.write(user: user, mapping: mapping, others: all)
                }
            }
        }
        return mounts
    }

    private func specified<Value>(
        _ specification: ContainerSpecification,
        _ body: () throws(StellarError) -> Value
    ) throws -> Value {
        do {
            return try body()
        } catch {
            throw StellarError(error.code, "container \"\(specification.id)\": \(error)".withoutRemedies)
        }
    }

    /// Returns the encoded OCI spec. Also prepares the volumes, the files and the sources of bind mounts.
    private func encodedSpecification(
        _ specification: ContainerSpecification,
        image: ImageConfiguration,
        user: ImageUser,
        _ mounts: [ContainerdMount]
    ) async throws -> ContainerInfo.Document {
        let volumes = try await volumes(specification, user: user, root: mounts)
        let service = try await BindSources.removingAbsentMounts(from: specification.service)
        let mapping = service.userNamespace == .auto ? UserMapping(container: specification.id) : nil
        let owner = user.onNode(mapping)
        let touchesHost =
            service.privileged || service.hasInit || !service.devices.isEmpty
            || service.mounts.contains { $0.type == "bind" }
        let devices =
            touchesHost
            ? try await blocking { () throws -> ServiceDevices in
                try HostMounts.run {
                    try self.specified(specification) { () throws(StellarError) in
                        try BindSources.prepare(service.mounts, owner: owner) { path in
                            // Some snapshotters do not allow reading the image's files without a mount.
                            guard let root = LayeredRoot(mounts: mounts) else { return true }
                            return root.isFolder(path)
                        }
                        return try ServiceDevices(service)
                    }
                }
            } : ServiceDevices()
        var input = SpecInput(
            id: specification.id,
            namespace: namespace,
            service: service,
            image: image,
            user: user,
            networkNamespace: specification.networkNamespace,
            hostsFile: specification.hosts,
            hostnameFile: specification.hostnameFile,
            resolvConf: specification.resolvConf,
            host: host,
            devices: devices.devices,
            deviceRules: devices.rules
        )
        input.allowsRawSockets = specification.allowsRawSockets
        let others = try await resolvingContent(of: service, container: specification.id) + volumes
        input.service.mounts = others + (try await files(specification, user: user, mapping: mapping, beside: others))
        var made = try specified(specification) { [input] () throws(StellarError) in try OCISpecification.make(input) }
        if let mapping { made.map(mapping, path: specification.userNamespace) }
        made.hostname = specification.hostname
        return ContainerInfo.Document(typeURL: ContainerInfo.specificationTypeURL, value: try made.json())
    }
}
