package import FoundationEssentials
package import Logging
package import StellarCore
package import StellarSystem

/// Reads one repository of a registry (OCI distribution specification, "Pull"), through its mirrors if it has any.
package struct RegistrySession: Sendable {
    package let reference: ImageReference
    let endpoints: [RegistryEndpoint]
    let authority: RegistryAuthenticator
    let http: CurlClient
    let timeouts: HTTPTimeouts
    let retry: RetryPolicy
    let logger: Logger
    let silent: UnresponsiveMirrors

    /// Reads the configuration for the registry of `reference`.
    ///
    /// - Parameters:
    ///   - environment: for docker's configuration (`DOCKER_CONFIG`, `HOME`) and its credential helpers.
    ///   - silent: shared by all sessions in the process, so that they wait for a dead mirror's timeout only once.
    /// - Throws: ``ImageError`` (invalid) that names file and line.
    package init(
        reference: ImageReference,
        options: RegistryOptions,
        environment: [String: String],
        http: CurlClient,
        timeouts: HTTPTimeouts = HTTPTimeouts(),
        retry: RetryPolicy = RetryPolicy(),
        silent: UnresponsiveMirrors = UnresponsiveMirrors(),
        logger: Logger
    ) throws(ImageError) {
        let file = try RegistryFiles.hostsFile(for: reference.domain, directories: options.hostsDirectories)
        let paths = options.dockerConfigs ?? DockerConfig.defaultPaths(environment: environment)
        self.reference = reference
        endpoints = RegistryEndpoint.endpoints(for: reference.domain, file: file, plainHTTP: options.plainHTTP)
        authority = RegistryAuthenticator(
            reference: reference,
            configs: try RegistryFiles.dockerConfigs(paths),
            lookedIn: paths,
            logins: options.logins,
            environment: options.helperHome.map { environment.merging(["HOME": $0]) { own, _ in own } } ?? environment,
            containerNetwork: options.containerNetwork,
            http: http
        )
        self.http = http
        self.timeouts = timeouts
        self.retry = retry
        self.silent = silent
        self.logger = logger
        for warning in file?.warnings ?? [] { logger.warning("\(warning)") }
    }

    // MARK: Requests

    /// Resolves the reference: digest, media type and size of its current manifest or index.
    package func resolve() async throws -> Descriptor {
        let path = "manifests/" + (reference.digest ?? reference.tag ?? "latest")
        let accept = MediaType.acceptedManifests.map { HTTPHeader("Accept", $0) }
        return try await fromFirst(.resolve, "image \(reference)") { endpoint in
            if let found = try await describe(endpoint, path, headers: accept) { return found }
            // HEAD did not work, so compute the descriptor from the manifest.
            return try await request(endpoint, .get, path, headers: accept) { head, transfer in
                let bytes = try await transfer.collect(limit: ManifestDocument.maximumSize)
                var head = head
                if MediaType.kind(of: head["Content-Type"] ?? "") == .unknown {
                    let own = ManifestDocument.mediaType(of: bytes)
                    head.headers = own.map { [HTTPHeader("Content-Type", $0)] } ?? head.headers
                }
                let digest = ContentDigest.sha256(bytes).description
                guard let found = try descriptor(head, digest: digest, size: Int64(bytes.count)) else {
                    throw ImageError(.unavailable, "registry \(endpoint.authority) sent no manifest for \(reference)")
                }
                return found
            }
        }
    }

    /// Checks that the registry itself accepts the credentials (OCI distribution specification, "Determining Support").
    package func checkLogin() async throws {
        guard let registry = endpoints.last else { return }
        await authority.dropScope()
        do {
            try await request(registry, .get, "") { _, _ in }
        } catch let error as ImageError where error.kind == .unauthorized {
            throw ImageError(.unauthorized, "registry \(registry.authority) rejected the user name or password")
        } catch let failure as HTTPFailure {
            throw ImageError(.unavailable, Self.explain(failure, registry, "cannot log in"))
        }
    }

    /// Resolves a manifest by HEAD.
    ///
    /// - Returns: Nil if the server does not support HEAD, denies it, or omits a required header.
    private func describe(
        _ endpoint: RegistryEndpoint,
        _ path: String,
        headers: [HTTPHeader]
    ) async throws -> Descriptor? {
        let accepted: Set = [200, 400, 403, 405, 501]
        let head = try await request(endpoint, .head, path, headers: headers, accepted: accepted) { head, _ in head }
        guard head.status == 200, MediaType.kind(of: head["Content-Type"] ?? "") != .unknown else { return nil }
        return try descriptor(head, digest: head["Docker-Content-Digest"], size: head.contentLength)
    }

    /// The bytes of a manifest or an index, verified by digest.
    package func manifest(_ descriptor: Descriptor) async throws -> Data {
        let accept = ([descriptor.mediaType] + MediaType.acceptedManifests).map { HTTPHeader("Accept", $0) }
        return try await fromFirst(.pull, "manifest \(descriptor.digest) of image \(reference)") { endpoint in
            let path = "manifests/\(descriptor.digest)"
            let bytes = try await request(endpoint, .get, path, headers: accept) { _, transfer in
                try await transfer.collect(limit: ManifestDocument.maximumSize)
            }
            try verify(bytes, descriptor, what: "manifest", from: endpoint)
            return bytes
        }
    }

    /// The bytes of a small blob (a configuration), verified by digest.
    package func smallBlob(_ descriptor: Descriptor) async throws -> Data {
        try await fromFirst(.pull, "configuration \(descriptor.digest) of image \(reference)") { endpoint in
            let bytes = try await request(endpoint, .get, "blobs/\(descriptor.digest)") { _, transfer in
                try await transfer.collect(limit: Int(descriptor.size))
            }
            try verify(bytes, descriptor, what: "configuration", from: endpoint)
            return bytes
        }
    }

    /// Passes the bytes of a blob from `offset` on to `sink`, in order. A broken transfer resumes where it broke. The
    /// caller verifies the digest, as `sink` sees all bytes.
    ///
    /// - Parameter idle: called before each wait for the network, and at the end.
    package func blob(
        _ descriptor: Descriptor,
        from offset: Int64,
        idle: () -> Void = {},
        _ sink: (Data) async throws -> Void
    ) async throws {
        var position = offset
        try await fromFirst(.pull, "layer \(descriptor.digest) of image \(reference)") { endpoint in
            var attempt = 1
            var reconnects = 0
            while position < descriptor.size {
                let start = position
                do {
                    try await stream(descriptor, from: endpoint, position: &position, idle, sink)
                    if position < descriptor.size {
                        throw HTTPFailure(.broken, "the connection closed at byte \(position) of \(descriptor.size)")
                    }
                } catch let failure as HTTPFailure where failure.isTransient {
                    attempt = position > start ? 1 : attempt + 1
                    reconnects += 1
                    guard attempt <= attempts(endpoint, failure), reconnects <= retry.reconnects else {
                        throw HTTPFailure(
                            failure.kind,
                            "\(failure) (at byte \(position) of \(descriptor.size), after \(reconnects) tries)"
                        )
                    }
                    logger.debug(
                        "resuming a layer",
                        metadata: [
                            "layer": "\(descriptor.digest)", "position": "\(position)", "reason": "\(failure)",
                        ]
                    )
                    try await pause(before: attempt)
                }
            }
        }
    }

    private func stream(
        _ descriptor: Descriptor,
        from endpoint: RegistryEndpoint,
        position: inout Int64,
        _ idle: () -> Void,
        _ sink: (Data) async throws -> Void
    ) async throws {
        let start = position
        let range = start > 0 ? [HTTPHeader("Range", "bytes=\(start)-")] : []
        var reached = start
        defer {
            position = reached
            idle()
        }
        try await request(endpoint, .get, "blobs/\(descriptor.digest)", headers: range, isRetried: false) {
            head,
            transfer in
            // A server without ranges sends everything again; the bytes before `start` are skipped.
            var skip = start
            if head.status == 206 {
                guard let range = head.contentRange, range.first == start else {
                    throw ImageError(
                        .unavailable,
                        "registry \(endpoint.authority) sent the wrong byte range of \(descriptor.digest)"
                    )
                }
                skip = 0
            }
            let total = head.status == 206 ? head.contentRange?.total : head.contentLength
            if let total, total != descriptor.size { throw wrongSize(descriptor, total, endpoint) }
            while var chunk = try await transfer.next(idle: idle) {
                if skip > 0 {
                    let dropped = min(Int64(chunk.count), skip)
                    skip -= dropped
                    chunk = chunk.dropFirst(Int(dropped))
                }
                guard !chunk.isEmpty else { continue }
                guard reached + Int64(chunk.count) <= descriptor.size else {
                    throw wrongSize(descriptor, reached + Int64(chunk.count), endpoint)
                }
                try await sink(chunk)
                reached += Int64(chunk.count)
            }
        }
    }

    private func wrongSize(_ descriptor: Descriptor, _ size: Int64, _ endpoint: RegistryEndpoint) -> ImageError {
        ImageError(
            .corrupt,
            "layer \(descriptor.digest) of image \(reference) is corrupt: the manifest says \(descriptor.size) bytes, "
                + "but registry \(endpoint.authority) sent \(size)"
        )
    }

    private func verify(
        _ bytes: Data,
        _ descriptor: Descriptor,
        what: String,
        from endpoint: RegistryEndpoint
    ) throws(ImageError) {
        func corrupt(_ expected: String, _ sent: String) -> ImageError {
            ImageError(
                .corrupt,
                "\(what) of image \(reference) is corrupt: expected \(expected), "
                    + "registry \(endpoint.authority) sent \(sent)"
            )
        }
        guard Int64(bytes.count) == descriptor.size else {
            throw corrupt("\(descriptor.size) bytes", "\(bytes.count)")
        }
        var hasher = ContentHasher(descriptor.digest.algorithm)
        hasher.update(bytes)
        let digest = hasher.finish()
        guard digest == descriptor.digest else { throw corrupt("\(descriptor.digest)", "\(digest)") }
    }

    private func descriptor(_ head: HTTPHead, digest: String?, size: Int64?) throws(ImageError) -> Descriptor? {
        guard let digest, let size, let mediaType = head["Content-Type"] else { return nil }
        let bare = String(mediaType.prefix { $0 != ";" && $0 != " " })
        if MediaType.kind(of: bare) == .schema1 {
            throw ImageError(
                .unsupported,
                "image \(reference) has a Docker schema 1 manifest, which is no longer supported; build and push it again"
            )
        }
        guard let digest = ContentDigest(digest), reference.digest == nil || reference.digest == digest.description
        else {
            throw ImageError(.corrupt, "image \(reference): the registry sent the invalid digest '\(digest)'")
        }
        return Descriptor(mediaType: bare, digest: digest, size: size)
    }
}
