import FoundationEssentials
import NIOCore
package import StellarAPI
import StellarAgent
import StellarCore
import StellarOrchestrator
import StellarPeers
import StellarPlanning
import StellarRPC
package import StellarRPCProtobuf
import StellarRuntime
package import StellarState
import StellarSystem
import StellarTransfer
import StellarVolumes
import SwiftProtobuf

extension VolumeOperations {
    /// The number of files that one response asks for.
    private static let batchSize = 10_000
    private static let manifestChunkSize = 256 << 10
    /// An upload of up to this many bytes may use the disk's reserve, so that a fix can be deployed to a nearly full node.
    private static let smallSeedSize: UInt64 = 4 << 20

    /// Compares a seed with a volume, and stores it.
    package func seed(
        _ start: VolumeSeedStart,
        from requests: RPCRequests<VolumeSeedRequest>,
        to responses: RPCResponseWriter<VolumeSeedResponse>,
        by requester: Requester
    ) async throws {
        do {
            try await seedOnPrimary(start, from: requests, to: responses, by: requester)
        } catch  where start.action == .describe && start.acceptsOffline && StellarError(of: error).isOutage {
            guard let id = VolumeID(start.name), apps.context.cache.volumeCatalog(of: id.app).homes[id] ?? own != own
            else { throw error }
            let status: VolumeStatus? = apps.context.store.primaries(of: id.app).first { $0.volume == id }
            var response: VolumeSeedResponse = VolumeSeedResponse()
            response.state.offline = true
            response.state.written = status?.isUnchanged == false
            response.state.untracked = status?.untracked?.rawValue ?? ""
            try await responses.send(response)
        }
    }

    private func seedOnPrimary(
        _ start: VolumeSeedStart,
        from requests: RPCRequests<VolumeSeedRequest>,
        to responses: RPCResponseWriter<VolumeSeedResponse>,
        by requester: Requester
    ) async throws {
        let (id, node) = try await apps.volumes(for: requester).primary(named: start.name)
        if start.action == .adopt {
            try requester.requireAdmin(because: "adopting a seed does not check its files")
        }
        guard node == own else {
            return try await cluster.relay(
                StellarMethods.Volumes.seed,
                to: node,
                for: requester,
                .with { $0.start = start },
                requests,
                responses
            )
        }
        let seeds = SeedStore(of: id, in: host.folders)
        guard start.action != .describe else {
            let base = try await blocking(evenIfCancelled: true) { try seeds.base(deployed: start.digest) }
            return try await describe(base, to: responses)
        }
        guard start.action != .compare else {
            _ = try await receiveFiles(
                of: receiveManifest(start, requests, responses),
                into: seeds,
                start,
                requests,
                responses
            )
            return
        }
        try await keeper.withPrimary(id, by: requester) {
            let manifest = try await receiveManifest(start, requests, responses)
            let plan =
                start.action == .adopt
                ? nil : try await receiveFiles(of: manifest, into: seeds, start, requests, responses)
            try await keeper.changingSeeds(of: id) { needed in
                try await blocking(evenIfCancelled: true) {
                    try seeds.add(manifest, plan, untracked: start.choice)
                    try seeds.prune(keeping: needed)
                }
            }
        }
    }

    private func describe(_ base: SeedBase, to responses: RPCResponseWriter<VolumeSeedResponse>) async throws {
        var first = VolumeSeedResponse()
        first.state.written = base.isWritten
        first.state.untracked = base.untracked?.rawValue ?? ""
        try await responses.send(first)
        let bytes = base.manifest?.encoded ?? []
        for start in stride(from: 0, to: bytes.count, by: Self.manifestChunkSize) {
            try await responses.send(.with { $0.manifest = Data(bytes[start...].prefix(Self.manifestChunkSize)) })
        }
    }

    private func receiveManifest(
        _ start: VolumeSeedStart,
        _ requests: RPCRequests<VolumeSeedRequest>,
        _ responses: RPCResponseWriter<VolumeSeedResponse>
    ) async throws -> SeedManifest {
        guard start.manifestSize <= SeedStore.maximumManifestSize else {
            let advice = "use a named volume, and fill it with \(Remedy("volumes", "import"))"
            throw StellarError(
                .resourceExhausted,
                "the source of volume \(start.name) has too many files for \(own); \(advice)"
            )
        }
        try await responses.send(.with { $0.needsManifest = true })
        var bytes: [UInt8] = []
        while bytes.count < start.manifestSize { bytes += try await requests.nextData() }
        return try await blocking(evenIfCancelled: true) { [bytes] in
            guard let manifest = SeedManifest(encoded: bytes), manifest.digest == start.digest else {
                throw StellarError(.invalidArgument, "invalid manifest")
            }
            return manifest
        }
    }

    private func receiveFiles(
        of manifest: SeedManifest,
        into seeds: SeedStore,
        _ start: VolumeSeedStart,
        _ requests: RPCRequests<VolumeSeedRequest>,
        _ responses: RPCResponseWriter<VolumeSeedResponse>
    ) async throws -> SeedPlan {
        let plan = try await blocking(evenIfCancelled: true) {
            try seeds.plan(manifest, overwrites: start.action == .overwrite, untracked: start.choice)
        }
        var missing = try await blocking(evenIfCancelled: true) { try seeds.missingFiles(of: manifest, plan) }[...]
        let size = missing.reduce(0) { $0 &+ manifest.entries[$1].size }
        try await responses.send(.with { $0.changes = VolumeSeedChanges(plan, size: size) })
        guard start.action != .compare else { return plan }
        if start.action != .keep,
            let conflict = plan.conflicts.first(where: { $0.isObstacle || start.action != .overwrite })
        {
            let problem =
                conflict.isObstacle ? "has a directory, a link or an open database in the way of" : "has just changed"
            let advice =
                conflict.isObstacle ? "stop the service, and move it away with \(Remedy("run"))" : "deploy again"
            throw StellarError(
                .aborted,
                "volume \(start.name) \(problem) \(quoted(String(decoding: conflict.path, as: UTF8.self))); \(advice)"
            )
        }
        if let room = DiskRoom(at: host.folders.directory), size > room.uploadLimit {
            throw StellarError(
                .resourceExhausted,
                "volume \(start.name) needs \(HumanSize.format(size)), but \(own) has \(HumanSize.format(room.freeBytes)) left"
            )
        }
        if size > Self.smallSeedSize {
            try await host.folders.checkRoom(for: size, describedAs: "volume \(start.name)")
        }
        while let batch = missing.prefix(Self.batchSize).nonEmpty {
            missing.removeFirst(batch.count)
            try await responses.send(.with { $0.files = batch.map { UInt32($0) } })
            let writer = seeds.writer(of: batch.map { manifest.entries[$0] })
            var data = Data()
            while try await !blocking(evenIfCancelled: true, { [data] in try writer.write(data) }) {
                data = try await requests.nextData()
            }
        }
        return plan
    }

    /// Runs one step of an import.
    package func ingest(
        _ start: VolumeIngestStart,
        from requests: RPCRequests<VolumeIngestRequest>,
        to responses: RPCResponseWriter<VolumeIngestResponse>,
        by requester: Requester
    ) async throws {
        guard let id = VolumeID(start.name) else { throw StellarError(.invalidArgument, "invalid volume name") }
        guard start.node.isEmpty || start.node == own else {
            return try await cluster.relay(
                StellarMethods.Volumes.ingest,
                to: start.node,
                for: requester,
                .with { $0.start = start },
                requests,
                responses
            )
        }
        if start.step == "begin" {
            let token = try await keeper.beginImport(of: id)
            return try await responses.send(.with { $0.token = token })
        }
        try await keeper.checkIncoming(id, token: start.token)
        if start.step == "commit" { return try await keeper.finishImport(of: id, token: start.token) }
        if start.step == "discard" { return await keeper.discard(start.token) }
        guard let step = TransferStep(rawValue: start.step), step != .copySeeds else {
            throw StellarError(.invalidArgument, "unknown step \(quoted(start.step))")
        }
        try await host.folders.receive(step, of: id, token: start.token) {
            try await requests.next()?.data.withUnsafeBytes { ByteBuffer(bytes: $0) }
        } output: { bytes in
            try await responses.send(.with { $0.data = Data(bytes) })
        }
    }
}

extension RPCRequests<VolumeSeedRequest> {
    fileprivate func nextData() async throws -> Data {
        guard let request = try await next() else { throw StellarError(.aborted, "the upload ended early") }
        return request.data
    }
}

extension VolumeSeedStart {
    fileprivate var choice: UntrackedFiles? { UntrackedFiles(rawValue: untracked) }
}

extension VolumeSeedChanges {
    fileprivate init(_ plan: SeedPlan, size: UInt64) {
        func examples(of cause: SeedPlan.Conflict.Cause) -> [String] {
            plan.conflicts.filter { $0.cause == cause }.prefix(10).map {
                String(decoding: $0.path, as: UTF8.self)
            }
        }
        self.init()
        (written, deleted, self.size) = (UInt64(plan.written.count), UInt64(plan.deletedCount), size)
        conflicts = UInt64(plan.conflicts.count)
        changedOnBothSides = examples(of: .changedOnBothSides)
        missingLocally = examples(of: .deleted)
        binary = examples(of: .binary)
    }
}
