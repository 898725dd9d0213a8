import StellarAPI
import StellarAgent
import StellarCore
import StellarPeers
import StellarPlanning
import StellarRPC
import StellarRPCProtobuf
import StellarRuntime
import StellarState
import StellarVolumes
import SwiftProtobuf

/// Implements `sctl run`, which runs a command in a temporary container.
extension ReplicaCommands {
    /// The replica numbers for temporary containers. They are higher than any real replica's number.
    private static let numbers = AppFile.maximumReplicas + 1..<1_000_000

    /// Whether a container was created by `sctl run`.
    static func isSeparate(_ id: ContainerID) -> Bool { numbers.contains(id.replica) }

    func runSeparately(
        _ start: ReplicaExecStart,
        _ requests: Requests,
        _ responses: Responses,
        by requester: Requester
    ) async throws {
        var start = start
        let named: [String] = start.hasUndeployed ? start.undeployed.decodedSpec?.services.map(\.image) ?? [] : []
        try await images.checkRegistries(of: named + [start.image], for: requester)
        let container: Separate? =
            if start.hasUndeployed {
                try await container(undeployedIn: start, responses, by: requester)
            } else if start.image.isEmpty {
                try await container(likeThatOf: &start, by: requester)
            } else {
                try container(of: start, by: requester)
            }
        guard let container = container?.working(in: start.workdir), container.node == cluster.own.id else {
            start.node = container?.node ?? start.node
            return try await cluster.relay(
                StellarMethods.Replicas.exec,
                to: start.node,
                for: requester,
                ReplicaExecRequest.with { $0.start = start },
                requests,
                responses
            )
        }
        let reserved = try await reserveData(of: container, for: start, by: requester)
        defer { if let reserved { reservations.release(reserved) } }
        let id = container.slot.id
        do {
            try await sendingNotices(to: responses) { [slot = container.slot] note in
                try await temporary.prepare(slot) { note("pulling \(slot.service.image)") }
            }
            let undeployed: Service? = start.hasUndeployed ? container.slot.service : nil
            try await volumes.using(container.volumes, forUndeployed: undeployed, by: requester) {
                // A restore may have begun during the backup or the pull.
                if undeployed != nil, let hold = search.cache.current.apps[id.app]?.restore {
                    throw StellarError(.failedPrecondition, hold.explanation)
                }
                try await temporary.make(container.slot)
            }
            if start.keepEntrypoint, !start.command.isEmpty {
                let process = start.image.isEmpty ? container.slot.service.process : Service.Process()
                start.command = try await entrypoint(of: id, with: process) + start.command
            }
            try await run(start, id, requests, responses, by: requester)
            await temporary.remove(id)
        } catch {
            await temporary.remove(id)
            throw error
        }
    }

    /// Returns the service's entrypoint, or else that of the container's image. `args` replaces both.
    private func entrypoint(of id: ContainerID, with process: Service.Process) async throws -> [String] {
        guard process.args.isEmpty, process.entrypoint.isEmpty, !process.skipsEntrypoint else {
            return process.entrypoint
        }
        guard let image = try await runtime.container(id.description)?.image else {
            throw StellarError(.notFound, "\(id) was removed before its command started")
        }
        return try await runtime.imageConfiguration(image).entrypoint
    }

    /// Reserves the replica's data if the container runs the service's own command and can write to that data.
    ///
    /// - Returns: The replica to release afterwards, or nil if nothing was reserved.
    private func reserveData(
        of container: Separate,
        for start: ReplicaExecStart,
        by requester: Requester
    ) async throws -> ContainerID? {
        let service = container.slot.service
        let written = service.volumes.filter { !$0.readOnly && !$0.isOfImage }
        guard start.command.isEmpty, !written.isEmpty || !service.writableFolders.isEmpty,
            let replica = container.slot.volumeOwner
        else { return nil }
        let isShared = written.contains { $0.scope != .replica }
        // The keeper's lock keeps the service's other replicas from starting meanwhile.
        try await volumes.using(container.volumes, forUndeployed: start.hasUndeployed ? service : nil, by: requester) {
            try await reservations.reserve(replica, wholeService: isShared) {
                try await runtime.containers(filters: []).filter(\.hasProcess).compactMap { ContainerID($0.id) }
            }
        }
        return replica
    }

    private func sendingNotices<Value: Sendable>(
        to responses: Responses,
        _ work: (@escaping TemporaryContainers.Notice) async throws -> Value
    ) async throws -> Value {
        let (notices, notice) = AsyncStream.makeStream(of: String.self)
        return try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { for await text in notices { try await responses.send(.with { $0.notice = text }) } }
            defer { notice.finish() }
            let value: Value = try await work { notice.yield($0) }
            notice.finish()
            try await group.waitForAll()
            return value
        }
    }

    /// Returns the id for a new `sctl run` container. Its number is longer than a replica's, so the service name may be shortened.
    /// The app name never is: roles, isolation and logs go by it, and a shorter name could be another app's.
    static func newID(app: String, service: String) throws(StellarError) -> ContainerID {
        let number = Int.random(in: numbers)
        let room = ContainerID.maximumLength - "\(app)..\(numbers.upperBound - 1)".utf8.count
        guard room > 0 else {
            let most = app.utf8.count + room - 1
            throw StellarError(
                .invalidArgument,
                "\(Remedy("run")) needs an app name of at most \(most) characters; use \(Remedy("exec")), or rename the app"
            )
        }
        var name = service.prefix(room)
        while name.last == "-" { name.removeLast() }
        return ContainerID(app: app, service: String(name), replica: number)
    }

    private struct Separate {
        var slot: Slot
        var node: String

        /// The volumes that it shares with the replica. It gets new ones for those that are named like an image's.
        var volumes: [VolumeID] { (slot.volumeOwner.map(slot.service.volumeIDs(of:)) ?? []).filter { !$0.isOfImage } }

        /// The runtime creates only the directory in which the container's own process starts.
        func working(in directory: String) -> Separate {
            var changed: Separate = self
            if directory.isAbsolutePath { changed.slot.service.process.workdir = directory }
            return changed
        }
    }

    private func container(of start: ReplicaExecStart, by requester: Requester) throws -> Separate {
        var image: ImageReference
        do {
            image = try ImageReference.parse(start.image)
        } catch {
            throw StellarError(.invalidArgument, error.description)
        }
        if let owner = image.owner {
            try requester.requireAdmin(because: "image \(image) belongs to app \(owner)")
        }
        if let pushed = cluster.store.pushedImage(named: image, for: nil) {
            image = pushed.tag.pinned(to: pushed.image.digest)
        }
        let name = Name.suggestion(for: image.path.pathParts.last ?? "")
        // The container belongs to no app, and there may be one named "run".
        let app = "run-" + String(UInt32.random(in: 0x1000_0000 ... .max), radix: 16)
        let id = try Self.newID(app: app, service: name.isEmpty ? "image" : name)
        var service = Service(name: id.service, image: image.description)
        // The main process never starts, but the runtime checks that its executable exists. The image may have no command.
        if !start.command.isEmpty { service.process.args = ["/proc/self/exe"] }
        return Separate(slot: Slot(id: id, service: service), node: start.node.isEmpty ? cluster.own.id : start.node)
    }

    /// Returns a temporary container with a service's settings, on the node of one of its replicas.
    private func container(likeThatOf start: inout ReplicaExecStart, by requester: Requester) async throws -> Separate {
        let selection = try ReplicaSearch.selections([start.name])[0]
        guard let desired = search.cache.current.apps[selection.app] else {
            throw StellarError(.notFound, "application \(selection.app) not found")
        }
        // During a rollout, a replica may still run the previous spec.
        try requester.checkAccess(toExisting: desired)
        let services = desired.app.services.map(\.name).filter { (selection.service ?? $0) == $0 }
        guard services.count == 1 else {
            throw StellarError(
                services.isEmpty ? .notFound : .invalidArgument,
                services.isEmpty ? "\(start.name) not found" : "\(start.name) has several services; specify one"
            )
        }
        // Prefer a running replica, and otherwise use any assigned one.
        let found = try? await search.find(start.name, on: start.node)
        let placed = desired.assignment.entries.first { selection.contains($0.slot) }?.slot
        let replica =
            found?.id ?? placed
            ?? ContainerID(app: selection.app, service: services[0], replica: selection.replica ?? 0)
        start.name = replica.description
        guard let service = spec(of: start.name) else { throw StellarError(.notFound, "\(start.name) not found") }
        // The app may have changed since the check above.
        try requester.checkAccess(to: App(name: replica.app, services: [service]))
        let slot: Slot = try Self.temporary(like: Slot(id: replica, service: service), in: desired.app)
        let home = Separate(slot: slot, node: "").volumes.lazy.compactMap { desired.volumes.primary(of: $0)?.node }
            .first
        if let node = start.node.nonEmpty ?? home ?? found?.node { return Separate(slot: slot, node: node) }
        let allowed = await cluster.nodes().filter {
            $0.isAvailable && desired.mayRun(slot.service, on: Node(id: $0.id, labels: $0.labels))
        }
        guard let node = allowed.first(where: { !desired.ids(on: $0.id).isEmpty }) ?? allowed.first else {
            throw StellarError(.unavailable, "no node that may run \(replica) is up; choose another with --node")
        }
        return Separate(slot: slot, node: node.id)
    }

    /// Returns a temporary container of a service that is not deployed; nil if that is for another node to prepare.
    private func container(
        undeployedIn start: ReplicaExecStart,
        _ responses: Responses,
        by requester: Requester
    ) async throws -> Separate? {
        guard start.name.isEmpty, start.image.isEmpty else {
            throw StellarError(.invalidArgument, "undeployed cannot be combined with a name or an image")
        }
        guard start.node.isEmpty || start.node == cluster.own.id else { return nil }
        let replica: Slot = try await sendingNotices(to: responses) {
            try await temporary.admit(start.undeployed, requester, $0)
        }
        return Separate(slot: try Self.temporary(like: replica, in: start.undeployed.decodedSpec), node: cluster.own.id)
    }

    private static func temporary(like replica: Slot, in app: App?) throws -> Slot {
        var service: Service = replica.service
        // As on Docker, anonymous volumes stay with the replica, like those of the image.
        let anonymous: Set<String> = service.isGlobal ? [] : app?.unscopedVolumes ?? []
        for (index, volume) in service.volumes.enumerated()
        where volume.scope == .replica && anonymous.contains(volume.name) {
            service.volumes[index].name = "_\(volume.name)"
        }
        service.ports = []
        service.healthCheck = nil
        service.hasInit = false
        var slot: Slot = Slot(id: try newID(app: replica.id.app, service: replica.id.service), service: service)
        slot.volumeOwner = replica.id
        return slot
    }

    /// Returns the spec that a replica currently runs. During a rollout, this may be the previous spec.
    private func spec(of replica: String) -> Service? {
        guard let id = ContainerID(replica), let desired = search.cache.current.apps[id.app] else { return nil }
        return desired.replica(id)?.service
    }
}
