import Logging
import NIOCore
import StellarCore
import StellarPlatform
import StellarRPC
import SwiftProtobuf

/// An open connection to one node.
struct NodeConnection: Sendable {
    var rpc: RPCClient
    var tunnel: SSHTunnel?
    /// The node's list of addresses, if it was requested while connecting.
    var listing: AccessAddressesResponse?

    /// For the short calls that sctl makes by itself.
    var access: APIClient.Access { APIClient(rpc, options: RPCCallOptions(timeout: .seconds(10))).access }

    func close() async {
        await rpc.close()
        tunnel?.close()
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
        learned.update(with: response, from: tunnel?.host.description ?? rpc.address.description)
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

    /// Adds the credentials of a saved context to a bare address, if the node there belongs to that context's cluster.
    ///
    /// The node's answer is not trusted. It only selects the context, which then verifies the node as usual.
    func addingLogin(to endpoint: StellarEndpoint) async throws -> StellarEndpoint {
        guard endpoint.looksForLogin, SocketLink.socket(for: endpoint.address) == nil else { return endpoint }
        let contexts = SavedContext.all().filter { !$0.cluster.isEmpty }
        guard !contexts.isEmpty else { return endpoint }
        let probe = connection(to: endpoint.address, tls: nil)
        var cluster = ""
        do {
            cluster = try await probe.access.authority().cluster
        } catch let error as RPCError where error.code != .unavailable {
            // The cluster is not secured.
        }
        await probe.close()
        let matches = contexts.filter { $0.cluster == cluster }
        let current = matches.first { $0.name == SavedContext.currentName }
        guard let context = current ?? matches.first(where: \.isLogin) ?? matches.first else {
            // Otherwise anyone on the path could deny being the cluster, and receive a deploy's secrets in plaintext.
            guard let secured = contexts.first(where: { $0.name == SavedContext.currentName }),
                !Self.isLocal(endpoint.address)
            else { return endpoint }
            throw StellarError(
                .unauthenticated,
                "you are not logged in to this cluster: \(endpoint) is not a node of the context \(secured.name). Run "
                    + "sctl login, or for a cluster that is not secured: sctl context add NAME \(endpoint)"
            )
        }
        return try context.endpoint().limited(to: endpoint.address)
    }

    private static func isLocal(_ address: RPCAddress) -> Bool {
        guard case .tcp(let host, _) = address else { return true }
        return ["127.0.0.1", "::1", "localhost"].contains(host)
    }

    func connect(to endpoint: StellarEndpoint) async throws -> NodeConnection {
        if let first = endpoint.ssh { return try await connect(through: [first] + endpoint.otherHosts, to: endpoint) }
        guard endpoint.isOfLogin, !endpoint.isChosenNode else {
            let socket = endpoint.tls == nil ? SocketLink.socket(for: endpoint.address) : nil
            return connection(to: socket ?? endpoint.address, tls: endpoint.tls)
        }
        let addresses = endpoint.addresses
        do {
            return try await race(addresses.map(\.description), of: endpoint, headStart: Self.tlsHeadStart) {
                // The handshake proves that the node belongs to the cluster. A client that is dropped closes itself.
                var node = connection(to: addresses[$0], tls: endpoint.tls)
                try await node.rpc.connect()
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
        return NodeConnection(
            rpc: RPCClient(address: address, configuration: settings, eventLoopGroup: eventLoopGroup, logger: logger)
        )
    }

    // MARK: SSH

    private func connect(through hosts: [SSHHost], to endpoint: StellarEndpoint) async throws -> NodeConnection {
        do {
            return try await race(hosts.map(\.description), of: endpoint, headStart: Self.sshHeadStart) {
                try await tunnel(to: hosts[$0], of: endpoint, mayPrompt: $0 == 0)
            }
        } catch let lost as StaggeredRace<NodeConnection>.Lost {
            // Only one ssh at a time can ask for a password or about a host key.
            for (host, error) in zip(hosts, lost.errors).dropFirst() where isatty(STDERR_FILENO) == 1 {
                guard (error as? StellarError)?.code == .unauthenticated else { continue }
                if let node = try? await tunnel(to: host, of: endpoint, mayPrompt: true) { return node }
            }
            throw StellarError(.unavailable, Self.reasons(lost.errors))
        }
    }

    private func tunnel(to host: SSHHost, of endpoint: StellarEndpoint, mayPrompt: Bool) async throws -> NodeConnection
    {
        let opened = try await SSHTunnel.open(host, mayPrompt: mayPrompt)
        var node = connection(to: .unix(path: opened.socket), tls: nil)
        node.tunnel = opened
        guard let name = endpoint.contextName else { return node }
        // A tunnel accepts the connection even if the daemon is down, so only a call can tell.
        do {
            node.listing = try await node.access.addresses()
        } catch let error as RPCError where error.code == .unimplemented {
            // The original Stellar has no cluster ID.
        } catch {
            await node.close()
            throw host.noResponse
        }
        if endpoint.cluster.isEmpty || endpoint.cluster == node.listing?.cluster { return node }
        await node.close()
        throw StellarError(
            .unavailable,
            "\(host) now belongs to another cluster (to use that one, run: sctl context add \(name) \(host))"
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
    /// The error for a tunnel that has opened, but through which a call fails.
    var noResponse: StellarError {
        StellarError(.unavailable, "no daemon responds at \(self) (on that server, see: systemctl status stellar)")
    }
}
