import Logging
import NIOCore
import StellarCore
import StellarPlatform
import StellarRPC
import SwiftProtobuf
import Synchronization

/// An open connection to one node.
struct NodeConnection: Sendable {
    var rpc: RPCClient
    var relay: SSHRelay?
    /// The name of this machine's node, if the connection uses that node's certificate.
    var localNode: String?
    /// The node's list of addresses, if it was requested while connecting.
    var listing: AccessAddressesResponse?
    /// Runs the ``RotationCheck``, once.
    var verify: (@Sendable () async throws -> Void)?

    /// For the short calls that sctl makes by itself.
    var access: APIClient.Access { APIClient(rpc, options: RPCCallOptions(timeout: .seconds(10))).access }

    func close() async {
        await rpc.close()
        relay?.close()
    }

    /// Updates the context with the cluster's addresses, and the cluster with the context's SSH addresses.
    ///
    /// Errors are ignored, because the next connection tries again.
    ///
    /// - Parameter name: The context; nil for a login that is not saved.
    /// - Returns: The cluster's addresses.
    func exchangeAddresses(with name: String?, isChosenNode: Bool) async -> AccessAddressesResponse? {
        var response = listing
        if response == nil { response = try? await access.addresses() }
        guard let response, let name, let context = try? SavedContext.named(name),
            context.cluster.isEmpty || context.cluster == response.cluster
        else { return response }
        guard !response.retired else { return response }
        var learned = context.learned
        // A rehearsal accepts the original cluster's logins. Inspecting one must not redirect later commands.
        if isChosenNode, response.rehearsal || learned.isRehearsal { return response }
        learned.update(with: response, from: relay?.host.description ?? rpc.address.description)
        // A stolen node must not make the context forget the nodes that would expose it.
        let known = context.learned
        if !known.api.allSatisfy(learned.api.contains) || known.members.count > 1 && learned.members.count == 1 {
            do { try await verify?() } catch { return nil }
        }
        for (node, host) in learned.addressesToShare(own: context.ownNodes) {
            var request = AccessSetSSHAddressRequest()
            request.node = node
            request.address = host
            do { try await access.setSSHAddress(request) } catch { break }
            learned.ssh[node] = host
            learned.unshared[node] = nil
        }
        try? context.remember(learned)
        return response
    }
}

/// Finds a node of an endpoint's cluster that responds.
struct ClusterDialer: Sendable {
    /// Both are longer than a handshake on a slow link, so that consecutive connections usually reach the same node.
    private static let tlsHeadStart = Duration.seconds(1)
    private static let sshHeadStart = Duration.seconds(2)
    /// The number of failed addresses that an error describes.
    private static let maximumReasons = 6

    var configuration: RPCClientConfiguration
    var eventLoopGroup: any EventLoopGroup
    var logger: Logger

    /// Finds the way to a bare TCP address: one that this machine already knows, or else the certificate of a local node of
    /// the cluster that responds there, or else a saved context of that cluster.
    ///
    /// The node's answer is not trusted. It only selects the credentials, which then verify the node as usual.
    func addingCredentials(to endpoint: StellarEndpoint) async throws -> StellarEndpoint {
        let endpoint = try endpoint.addingKnownCredentials()
        guard endpoint.needsCredentials else { return endpoint }
        let probe = connection(to: endpoint.address, tls: .init(skipVerification: true))
        let cluster: String
        do {
            cluster = try await probe.access.authority().cluster
            await probe.close()
        } catch {
            await probe.close()
            throw error
        }
        let nodes = NodeCertificate.local()
        if let node = nodes.first(where: { $0.owner.cluster == cluster }) { return endpoint.with(node) }
        let matches = SavedContext.all().filter { !cluster.isEmpty && $0.cluster == cluster }
        let current = matches.first { $0.name == SavedContext.currentName }
        if let context = current ?? matches.first(where: \.isLogin) ?? matches.first {
            return try context.endpoint().limited(to: endpoint.address)
        }
        throw Self.notLoggedIn(at: endpoint, localNode: nodes.first?.owner.name)
    }

    /// - Parameter localNode: The name of this machine's node, if this user can read its certificate.
    private static func notLoggedIn(at endpoint: StellarEndpoint, localNode: String?) -> RPCError {
        let login =
            "run \(Remedy("login")) with a login file from that cluster (\(Remedy("access", "grant", "NAME", "--role", "ROLE")))"
        let advice =
            if let localNode {
                "\(endpoint) belongs to another cluster than this machine (\(localNode)). Leave out the address, or \(login)"
            } else if geteuid() != 0, NodeInstallation.exists || !SocketLink.identityDirectories().isEmpty {
                "if \(endpoint) is in the same cluster as this node, run the command with sudo. Otherwise, \(login)"
            } else if NodeInstallation.exists {
                "this machine has not joined a cluster yet. If its daemon is waiting for approval, run \(Remedy("cluster", "admit")) "
                    + "on another node. Otherwise, \(login)"
            } else {
                "to use \(endpoint), \(login)"
            }
        return RPCError(.unauthenticated, "you are not logged in to this cluster: \(advice)")
    }

    /// - Parameter endpoint: A result of ``addingCredentials(to:)``.
    func connect(to endpoint: StellarEndpoint) async throws -> NodeConnection {
        guard let check = endpoint.rotationCheck else { return try await connectToAny(of: endpoint) }
        let running = Mutex<Task<Void, any Error>?>(nil)
        let verify: @Sendable () async throws -> Void = {
            let task = running.withLock { task in
                task = task ?? Task { try await check.run(asking: authority) }
                return task
            }
            try await task?.value
        }
        let result: Result<NodeConnection, any Error>
        do { result = .success(try await connectToAny(of: endpoint, ifUntrusted: verify)) } catch {
            result = .failure(error)
        }
        // A node with another CA has prompted the check. A connection that is dropped closes itself.
        try await running.withLock { $0 }?.value
        var node = try result.get()
        if let announced = node.listing?.authority, node.relay != nil, announced != check.authority {
            await node.close()
            throw check.failure
        }
        if !endpoint.hasOneNode { node.verify = verify }
        return node
    }

    /// Asks any server for its CA. The answer is not trusted.
    private func authority(at address: RPCAddress) async -> AccessAuthorityResponse? {
        let probe = connection(to: address, tls: .init(skipVerification: true))
        // A client that is dropped closes itself, so an address that does not respond causes no wait.
        return try? await probe.access.authority(.init())
    }

    private func connectToAny(
        of endpoint: StellarEndpoint,
        ifUntrusted: (@Sendable () async throws -> Void)? = nil
    ) async throws -> NodeConnection {
        if let first = endpoint.ssh { return try await connect(through: [first] + endpoint.otherHosts, to: endpoint) }
        if endpoint.isChosenNode {
            var node = connection(to: endpoint.address, tls: endpoint.tls)
            node.localNode = endpoint.localNode
            return node
        }
        let addresses = endpoint.addresses
        do {
            return try await race(addresses.map(\.description), of: endpoint, headStart: Self.tlsHeadStart) {
                // The handshake proves that the node belongs to the cluster. A client that is dropped closes itself.
                var node = connection(to: addresses[$0], tls: endpoint.tls)
                do { try await node.rpc.connect() } catch let error as RPCError where error.tls?.code == .untrusted {
                    try await ifUntrusted?()
                    throw error
                }
                if addresses.count > 1 { node.listing = try? await node.access.addresses() }
                return node
            }
        } catch let lost as StaggeredRace<NodeConnection>.Lost {
            throw Self.loginFailure(lost.errors)
        }
    }

    /// Returns the first node that responds. A node that was replaced or removed is the last resort, and explains itself
    /// when it is asked for a change.
    private func race(
        _ candidates: [String],
        of endpoint: StellarEndpoint,
        headStart: Duration,
        attempt: @escaping @Sendable (Int) async throws -> NodeConnection
    ) async throws -> NodeConnection {
        struct Retired: Error {}
        let count = candidates.count
        do {
            return try await StaggeredRace<NodeConnection>(headStart: headStart).run(count: count) {
                let node = try await attempt($0)
                // A rehearsal accepts the real cluster's logins, so only the user may choose it.
                if count > 1, node.listing?.rehearsal == true, !(endpoint.isRehearsal ?? ($0 == 0)) {
                    await node.close()
                    throw StellarError(.unavailable, "\(candidates[$0]) is only a rehearsal of a restore")
                }
                guard count > 1, node.listing?.retired == true else { return node }
                await node.close()
                throw Retired()
            } discard: {
                await $0.close()
            }
        } catch let lost as StaggeredRace<NodeConnection>.Lost {
            guard let index = lost.errors.firstIndex(where: { $0 is Retired }) else { throw lost }
            return try await attempt(index)
        }
    }

    private func connection(to address: RPCAddress, tls: RPCTLSConfiguration.Client?) -> NodeConnection {
        var settings = configuration
        settings.tls = tls
        settings.bulkCalls = BulkCalls(MethodRule.bulkMethods)
        return NodeConnection(
            rpc: RPCClient(address: address, configuration: settings, eventLoopGroup: eventLoopGroup, logger: logger)
        )
    }

    // MARK: SSH

    private func connect(through hosts: [SSHHost], to endpoint: StellarEndpoint) async throws -> NodeConnection {
        do {
            return try await race(hosts.map(\.description), of: endpoint, headStart: Self.sshHeadStart) {
                try await connect(over: hosts[$0], of: endpoint, mayPrompt: $0 == 0)
            }
        } catch let lost as StaggeredRace<NodeConnection>.Lost {
            // Only one ssh at a time can ask for a password or about a host key.
            for (host, error) in zip(hosts, lost.errors).dropFirst() where isatty(STDERR_FILENO) == 1 {
                guard (error as? StellarError)?.code == .unauthenticated else { continue }
                if let node = try? await connect(over: host, of: endpoint, mayPrompt: true) { return node }
            }
            if let denial = lost.errors.first as? StellarError, denial.code == .permissionDenied { throw denial }
            throw StellarError(.unavailable, Self.reasons(lost.errors))
        }
    }

    private func connect(
        over host: SSHHost,
        of endpoint: StellarEndpoint,
        mayPrompt: Bool
    ) async throws -> NodeConnection {
        let relay = try await SSHRelay(to: host, mayPrompt: mayPrompt)
        var dialer = self
        dialer.configuration.openSocket = { try await relay.nextSocket() }
        var node = dialer.connection(to: .unix(path: host.socket), tls: nil)
        node.relay = relay
        guard let name = endpoint.contextName else { return node }
        do {
            node.listing = try await node.access.addresses()
        } catch {
            await node.close()
            throw host.noResponse
        }
        if endpoint.cluster.isEmpty || endpoint.cluster == node.listing?.cluster { return node }
        await node.close()
        throw StellarError(
            .unavailable,
            "\(host) now belongs to another cluster (to use that one, run: \(Remedy("context", "add", name, host)))"
        )
    }

    // MARK: Errors

    /// Returns a problem with the login itself if there is one, and otherwise lists the addresses that failed.
    static func loginFailure(_ errors: [any Error]) -> any Error {
        let failures = errors.compactMap { $0 as? RPCError }
        let decisive: [RPCTLSError.Code?] = [.configuration, .refused, .refusedAsExpired, .expired]
        if let refusal = failures.first(where: { decisive.contains($0.tls?.code) }) { return refusal }
        if let first = failures.first, first.tls?.code == .untrusted { return first }
        return StellarError(
            .unavailable,
            "no node of the cluster responds (\(reasons(errors))). Check that this machine can reach a node's API port. "
                + "If the servers were replaced, set STELLAR_ADDR to the address or DNS name of any current node"
        )
    }

    private static func reasons(_ errors: [any Error]) -> String {
        let texts = errors.prefix(maximumReasons).map { ($0 as? RPCError)?.message ?? "\($0)" }
        let more = errors.count > maximumReasons ? ["and \(errors.count - maximumReasons) more"] : []
        return (texts + more).joined(separator: "; ")
    }
}

extension SSHHost {
    /// The error for a server that accepts the login, but whose daemon does not respond.
    var noResponse: StellarError {
        StellarError(.unavailable, "no daemon responds at \(self) (on that server, see: systemctl status stellar)")
    }
}
