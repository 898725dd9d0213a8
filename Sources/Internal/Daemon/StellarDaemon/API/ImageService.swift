import StellarAPI
import StellarCore
import StellarHost
import StellarPeers
import StellarPlanning
import StellarRPC
import StellarRPCProtobuf
import StellarRuntime
import StellarState
import StellarStore
import StellarSystem
import SwiftProtobuf

/// Implements the gRPC service `stellar.services.image.v1.Images`.
struct ImageService: Sendable {
    /// Deleting many layers takes a while.
    private static let removalLimit = Duration.seconds(120)
    private static let maximumLogins = 100

    var keeper: ImageKeeper
    var backend: ContainerdBackend
    var permissions: Permissions

    private var exchange: ImageExchange { keeper.exchange }
    private var cluster: ClusterOperations { exchange.cluster }
    private var store: ReplicatedStore { cluster.store }

    var service: RPCService {
        typealias Methods = StellarMethods.Images
        return RPCService(
            name: Methods.serviceName,
            methods: [
                .bidirectional(Methods.push) { (requests: RPCRequests<ImagesPushRequest>, responses, call) in
                    var iterator = requests.makeAsyncIterator()
                    let start = try await iterator.next()?.start ?? ImagesPushStart()
                    try call.accept(start)
                    let push = ImagePush(keeper: keeper, requests: requests, responses: responses)
                    try await push.run(start, by: permissions.requester(of: call))
                },
                .unary(Methods.versions, checkedBy: permissions) { (start: ImagesPushStart, _, requester) in
                    try await exchange.versions(for: start, by: requester)
                },
                .unary(Methods.lookUp, checkedBy: permissions) { (start: ImagesPushStart, _, requester) in
                    try await lookUp(start, by: requester)
                },
                .serverStreaming(Methods.pull) { request, writer, call in
                    try await pull(request, by: permissions.requester(of: call), writer)
                },
                .unary(Methods.platforms) { (_: Google_Protobuf_Empty, _) in
                    ImagesPlatformsResponse.with { $0.platforms = exchange.platforms.map(\.description) }
                },
                .unary(Methods.list) { (_: Google_Protobuf_Empty, _) in try await list() },
                .unary(Methods.delete) { (request: ImagesDeleteRequest, _) in try await delete(request.name) },
                .unary(Methods.prune) { (request: ImagesPruneRequest, _) in try await prune(request) },
                .unary(Methods.login) { (request: ImagesLoginRequest, _) in try await login(request) },
                .unary(Methods.logout) { (request: ImagesLogoutRequest, _) in try await logout(request.registry) },
                .unary(Methods.logins) { (_: Google_Protobuf_Empty, _) in
                    var response = ImagesLoginsResponse()
                    response.logins = store.rows(in: Tables.registryLogins).map { row in
                        var login = ImagesLogin()
                        login.registry = row.key
                        login.user = row.value.user
                        return login
                    }
                    return response
                },
            ]
        )
    }

    // MARK: Images

    private func lookUp(_ request: ImagesPushStart, by requester: Requester) async throws -> ImagesLookUpResponse {
        guard let name = ImageReference(request.name), !name.isPushed else {
            throw StellarError(.invalidArgument, "\(quoted(request.name)) is not the name of an image in a registry")
        }
        var response = ImagesLookUpResponse()
        response.pushed = store.pushedImage(named: name, for: request.owner) != nil
        guard !response.pushed, (try? await exchange.checkRegistries(of: [request.name], for: requester)) != nil else {
            return response
        }
        response.inRegistry =
            (try? await exchange.runtime.registryDigest(
                request.name,
                options: keeper.options(for: request.name).registry
            )) != nil
        return response
    }

    private func pull(
        _ request: ImagesPullRequest,
        by requester: Requester,
        _ writer: RPCResponseWriter<ImagesPullProgress>
    ) async throws {
        let image: String
        do {
            image = try StellarCore.ImageReference.parse(request.image).description
        } catch {
            throw RPCError(.invalidArgument, "image: \(error)")
        }
        try await exchange.checkRegistries(of: [image], for: requester)
        let snapshotter = request.snapshotter.isEmpty ? Service.defaultSnapshotter : request.snapshotter
        try await ProgressRelay.run({ try await backend.pull(image, snapshotter: snapshotter, progress: $0) }) { step in
            var message = ImagesPullProgress()
            message.ref = step.layer.isEmpty ? image : step.layer
            message.status = step.status.rawValue
            message.offset = step.offset
            message.total = step.total
            try await writer.send(message)
        }
    }

    /// Returns the nodes that are missing from the results, each with the reason.
    ///
    /// - Throws: This node's error, if no node returned a result.
    static func missing<Item>(_ results: [NodeResult<[Item]>]) throws -> [ClusterMissingNode] {
        if let failure = results.first(where: \.node.isSelf)?.failure, results.allSatisfy({ $0.value == nil }) {
            throw failure
        }
        return results.missing()
    }

    private func list() async throws -> ImagesListResponse {
        let results = await cluster.everywhere(cluster.members()) {
            try await exchange.runtime.images().map(RuntimeImage.init)
        } there: {
            try await $0.images()
        }
        return try response(results, including: store.pushedImages)
    }

    /// Merges the nodes' images into one row for each name and digest.
    ///
    /// - Parameter tags: pushed images that get a row even if no node has them.
    private func response(
        _ results: [NodeResult<[RuntimeImage]>],
        including tags: [ImageReference: PushedImage]
    ) throws -> ImagesListResponse {
        var rows: [[String]: ImagesImage] = [:]
        for (tag, image) in tags { rows[[tag.description, image.digest]] = ImagesImage() }
        for result in results {
            for image in result.value ?? [] {
                var row = rows[[image.id, image.digest]] ?? ImagesImage()
                row.size = max(row.size, image.size)
                row.nodes = Set(row.nodes + [result.node.id]).sorted()
                rows[[image.id, image.digest]] = row
            }
        }
        let usage = keeper.usage()
        var response = ImagesListResponse()
        response.missing = try Self.missing(results)
        response.images = rows.sorted { $0.key.lexicographicallyPrecedes($1.key) }.map { key, row in
            var row = row
            row.name = key[0]
            row.digest = key[1]
            row.apps = ImageReference(row.name).map { usage.users(of: $0.pinned(to: row.digest)) } ?? []
            return row
        }
        return response
    }

    private func delete(_ name: String) async throws -> ImagesListResponse {
        guard var image = ImageReference(name) else {
            throw StellarError(.invalidArgument, "invalid image name \(quoted(name))")
        }
        if let pushed = store.pushedImage(named: image, for: nil) { image = pushed.tag }
        let users = keeper.essentialUsage().users(of: image)
        guard users.isEmpty else {
            let reason = "it belongs to the current or the previous version"
            throw StellarError(
                .failedPrecondition,
                "image \(image) is used by \(users.joined(separator: ", ")): \(reason)"
            )
        }
        let tags = store.pushedImages.filter { $0.key == image || $0.key.pinned(to: $0.value.digest) == image }
        var request = PeerImageRemoval()
        request.name = image.description
        request.dryRun = true
        let found = await remove(request)
        if let refusal = found.first(where: { $0.failure?.code == .failedPrecondition }) {
            throw StellarError(.failedPrecondition, "cannot remove \(image) from \([refusal].firstFailure() ?? "")")
        }
        guard !tags.isEmpty || found.contains(where: { $0.value?.isEmpty == false }) else {
            throw StellarError(
                .notFound,
                "image \(image) not found; use a name from \(Remedy("images", "list")), with --app if it was pushed for one"
            )
        }
        try await store.writeAndReplicate(tags.keys.map { Tables.pushedImages.delete($0.description) })
        request.dryRun = false
        return try response(await remove(request), including: tags)
    }

    private func prune(_ order: ImagesPruneRequest) async throws -> ImagesListResponse {
        guard store.hasSynced else {
            throw StellarError(.unavailable, "\(cluster.own.id) has not received the cluster's state yet; try again")
        }
        let pushed = store.pushedImages
        let tags = ImageRetention.prune.expired(pushed, usage: keeper.usage(), now: cluster.clock.unixSeconds)
        var request = PeerImageRemoval()
        request.dryRun = true
        request.deletedTags = tags.map(\.description)
        let expired: [ImageReference: PushedImage] = pushed.filter { tags.contains($0.key) }
        var plan: ImagesListResponse = try response(await remove(request), including: expired)
        if plan.images.contains(where: \.isPushed) {
            plan.onlyCopies = plan.images.onlyCopies(among: try await list().images)
        }
        guard !order.dryRun, !plan.images.isEmpty else { return plan }
        let unaccepted: Set<String> = Set(plan.onlyCopies).subtracting(order.acceptedOnlyCopies)
        if !order.acceptAnyOnlyCopy, let image = plan.images.first(where: { unaccepted.contains($0.digest) }) {
            throw StellarError(
                .failedPrecondition,
                "nothing was removed, because the cluster has the only copy of \(ImageReference.shown(image.name)). "
                    + "To remove such images too: \(Remedy("images", "prune", "--yes"))"
            )
        }
        request.dryRun = false
        // An image that has become unused since the plan has not been accepted.
        request.listed = plan.images.map { "\($0.name)@\($0.digest)" }
        try await store.writeAndReplicate(request.deletedTags.map(Tables.pushedImages.delete))
        var result: ImagesListResponse = try response(await remove(request), including: expired)
        result.onlyCopies = plan.onlyCopies
        return result
    }

    private func remove(_ request: PeerImageRemoval) async -> [NodeResult<[RuntimeImage]>] {
        var cluster = cluster
        cluster.limit = Self.removalLimit
        return await cluster.everywhere(cluster.members()) {
            try await keeper.remove(request).map(RuntimeImage.init)
        } withClient: {
            try await $0.peerImages.remove(request).images
        }
    }

    // MARK: Registries

    private func login(_ request: ImagesLoginRequest) async throws {
        let scope = try LoginScope(request.registry)
        guard (1...256).contains(request.user.utf8.count), (1...16 << 10).contains(request.password.utf8.count) else {
            throw StellarError(
                .invalidArgument,
                "the user name must be 1 to 256 bytes long, and the password 1 byte to 16 KiB"
            )
        }
        if let existing = store.get(scope.name, from: Tables.registryLogins), existing.user != request.user {
            throw StellarError(
                .alreadyExists,
                "the cluster is already logged in to \(scope.name) as \(quoted(existing.user)). "
                    + "To add an account, give the path of its images: \(Remedy("images", "login", "\(scope.name)/PATH")). "
                    + "To replace the account, first run: \(Remedy("images", "logout", scope.name))"
            )
        }
        guard Set(store.keys(in: Tables.registryLogins) + [scope.name]).count <= Self.maximumLogins else {
            throw StellarError(
                .resourceExhausted,
                "a cluster can have at most \(Self.maximumLogins) registry logins"
            )
        }
        var options = exchange.options(for: scope.image.description).registry
        options.logins = [scope.name: .basic(user: request.user, password: request.password)]
        try await exchange.runtime.checkLogin(to: scope.image, options: options)
        let login = RegistryLogin(user: request.user, password: request.password)
        try await store.writeAndReplicate([Tables.registryLogins.put(login, at: scope.name)])
    }

    private func logout(_ registry: String) async throws {
        let name = try LoginScope(registry).name
        guard store.contains(name, in: Tables.registryLogins) else {
            throw StellarError(
                .notFound,
                "the cluster is not logged in to \(name); see \(Remedy("images", "list", "--logins"))"
            )
        }
        try await store.writeAndReplicate([Tables.registryLogins.delete(name)])
    }
}

/// Implements the gRPC service `io.stellar.peer.v1.Images`, through which nodes share images.
struct PeerImagesService: Sendable {
    var keeper: ImageKeeper

    var service: RPCService {
        typealias Methods = StellarMethods.PeerImages
        let exchange = keeper.exchange
        return RPCService(
            name: Methods.serviceName,
            methods: [
                .unary(Methods.find) { (blob: PeerBlob, _) in
                    guard try await exchange.has(blob) else { throw StellarError(.notFound, "blob not found") }
                },
                .unary(Methods.claim) { (claim: PeerBlobClaim, _) in
                    guard ContentDigest(claim.digest) != nil,
                        await exchange.cluster.nodes().contains(where: { $0.id == claim.node })
                    else { throw StellarError(.invalidArgument, "invalid digest or node") }
                    return PeerBlobClaimResponse.with { $0.nodes = exchange.claim(claim) }
                },
                .serverStreaming(Methods.read) { (blob: PeerBlob, writer: RPCResponseWriter<PeerBlobChunk>, _) in
                    try await exchange.send(blob) { try await writer.send($0) }
                },
                .bidirectional(Methods.rsync) {
                    (requests: RPCRequests<PeerBlobRsyncInput>, writer: RPCResponseWriter<PeerBlobChunk>, _) in
                    try await exchange.rsync(requests) { try await writer.send($0) }
                },
                .unary(Methods.keep) { (request: PeerImageName, _) in
                    guard let image = ImageReference(request.name), image.isPushed else {
                        throw StellarError(.invalidArgument, "invalid name for a pushed image")
                    }
                    try await keeper.keep(image)
                },
                .unary(Methods.remove) { (request: PeerImageRemoval, _) in
                    let images = try await keeper.remove(request).map(RuntimeImage.init)
                    return PeerImageRemovalResponse.with { $0.images = images }
                },
            ]
        )
    }
}

extension RuntimeImage {
    init(_ info: ImageInfo) {
        self.init()
        id = ImageReference(info.name)?.unpinned.description ?? info.name
        digest = info.digest
        size = info.size
    }
}
