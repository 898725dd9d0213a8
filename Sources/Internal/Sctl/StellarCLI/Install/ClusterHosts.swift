import StellarAPI
import StellarCore
import StellarPlatform
import StellarRPC
import SwiftProtobuf

/// Opens and keeps SSH connections to the nodes of a cluster, including hidden ones.
final class ClusterHosts {
    /// The nodes, starting with those that are up and have a public address.
    private(set) var nodes: [ClusterNode] = []
    private(set) var claims: [NetworkClaim] = []
    /// The cluster's overlay. It is WireGuard if an interrupted switch has left nodes with both.
    private(set) var overlay: String = ""
    /// Identifies the cluster, like ``HostDescription/cluster``.
    let cluster: String
    private let command: any Verb
    private let context: SavedContext
    /// The node to ask instead of the context's usual one.
    private var endpoint: StellarEndpoint?
    /// The name under which this machine knows that node. It may have been removed, so it must not vouch for other names.
    private(set) var onlyPeer: String?
    private var connections: [String: RemoteHost] = [:]
    /// Why a node's own SSH address does not work, so that it times out only once.
    private var failures: [String: Failure] = [:]

    init(_ command: any Verb, context: SavedContext) async throws {
        self.command = command
        self.context = context
        cluster = try await command.withClient(context.endpoint()) { try await $0.clusterChecksum(for: context) }
        try await refresh()
    }

    func refresh() async throws {
        let (members, network) = try await command.withClient(endpoint ?? context.endpoint()) {
            (try await $0.cluster.nodes(), try await $0.network.overview())
        }
        func rank(_ node: ClusterNode) -> Int { node.nodeStatus != .alive ? 2 : node.publicAddresses.isEmpty ? 1 : 0 }
        nodes = members.sorted { (rank($0), $0.id) < (rank($1), $1.id) }
        claims = network.claims
        overlay = claims.contains(where: { $0.overlay == "wireguard" }) ? "wireguard" : network.overlay
    }

    /// sctl may have reached a site that is cut off. If this machine knows a public node that the site has never heard of,
    /// asks that one from now on.
    func preferPublicSide(over node: String) async throws {
        guard live.allSatisfy({ $0.hasTunnelAddress && $0.publicAddresses.isEmpty }) else { return }
        let known = nodes.map(\.id) + [node]
        for (name, host) in context.nodes where !known.contains(name) {
            let other = try StellarEndpoint(host.description)
            let isPublic = try? await command.withClient(other) { (client: APIClient) async throws -> Bool in
                let checksum = try await client.clusterChecksum(for: self.context)
                let seen: [ClusterNode] = try await client.cluster.nodes()
                return checksum == self.cluster && seen.first?.publicAddresses.isEmpty == false
            }
            guard isPublic == true else { continue }
            (endpoint, onlyPeer) = (other, name)
            return try await refresh()
        }
    }

    /// Whether a host is a node that was offline while the cluster's CA was replaced.
    func hasMissedRotation(_ host: HostDescription) async throws -> Bool {
        guard host.cluster != cluster, try await isMember(host.nodeName) else { return false }
        let earlier = try await command.withClient(endpoint ?? context.endpoint()) {
            try await $0.access.authority(.init())
        }
        return earlier.replaced.contains { host.cluster == HostDescription.checksum(ofAuthority: $0.certificate) }
    }

    /// Whether a node was admitted and not removed, even if no node that is up has ever seen it.
    func isMember(_ node: String) async throws -> Bool {
        if nodes.contains(where: { $0.id == node }) { return true }
        return try await credential(of: node) != nil
    }

    /// The record of a node's public key, as JSON.
    func credential(of node: String) async throws -> String? {
        let credentials: [AccessCredential] = try await command.withClient(endpoint ?? context.endpoint()) {
            try await $0.access.credentials()
        }
        return try credentials.first { $0.role == AccessRole.node.rawValue && $0.name == node }?.jsonString()
    }

    var live: [ClusterNode] { nodes.filter { $0.nodeStatus == .alive } }

    func claim(of node: String) -> NetworkClaim? { claims.first { $0.node == node } }

    func use(_ host: RemoteHost, for node: String) { connections[node] = host }

    /// Connects to a node's SSH address. If that is unknown, does not respond or leads to another machine, connects to the
    /// node's tunnel address through another node.
    func connect(to node: String) throws -> RemoteHost {
        if let host = try connectDirectly(to: node) { return host }
        var failure = failures[node] ?? Failure("cannot connect to \(node)", status: .unavailable)
        guard claim(of: node)?.overlay == "wireguard", live.contains(where: { $0.id == node }) else { throw failure }
        for other in live where other.id != node {
            guard let jump = try connectDirectly(to: other.id) else { continue }
            Console.current.note(
                "Connecting to \(node) through \(other.id), because there is no direct SSH connection".singleLine
            )
            if let host = try connect(to: node, through: jump) { return host }
            failure.notes.append("SSH through \(other.id) failed too.")
            break
        }
        throw failure
    }

    /// Like ``connect(to:)``, but returns nil if the node cannot be reached.
    func connectIfReachable(to node: String) throws -> RemoteHost? {
        do { return try connect(to: node) } catch let failure as Failure where failure.isAboutTheAddress { return nil }
    }

    /// Waits until the given nodes are up.
    func waitUntilUp(_ names: [String]) async throws {
        var down: [String] = []
        // A tunnel may need half a minute to find a relay.
        for _ in 0..<60 {
            try await refresh()
            down = nodes.filter { names.contains($0.id) && $0.nodeStatus != .alive }.map {
                "\($0.id) is \($0.statusText)"
            }
            guard !down.isEmpty else { return }
            try await Task.sleep(for: .seconds(1))
        }
        throw Failure("\(down.joined(separator: ", ")); start or remove it, and try again", status: .unavailable)
    }

    private func connectDirectly(to node: String) throws -> RemoteHost? {
        guard connections[node] == nil, failures[node] == nil else { return connections[node] }
        do {
            return try accept(RemoteHost.connect(to: context.host(of: node)), as: node)
        } catch let failure as Failure where failure.isAboutTheAddress {
            failures[node] = failure
            return nil
        }
    }

    private func connect(to node: String, through jump: RemoteHost) throws -> RemoteHost? {
        let address = IPv4Address.tunnel(of: node)
        // Clusters share tunnel addresses, so ssh records the key of a host without a known address under a longer name.
        let name = "\(address).\(cluster.prefix(12)).stellar"
        let target = try context.nodes[node] ?? SSHHost(argument: "\(SSHSettings(of: jump.target).user)@\(name)")
        let settings = try SSHSettings(of: target)
        // The recorded port may be that of a port forward, or that of sshd itself.
        for port in settings.port == "22" ? ["22"] : ["22", settings.port] {
            let options = ["-p", port, "-o", "HostName=\(address)", "-o", "HostKeyAlias=\(settings.hostKeyName)"]
            do {
                return try accept(RemoteHost.connect(to: target, through: jump, options: options), as: node)
            } catch let failure as Failure where failure.status == .unavailable {
                continue
            }
        }
        return nil
    }

    private func accept(_ host: RemoteHost, as node: String) throws -> RemoteHost {
        try host.facts().checkIsNode(node, of: cluster)
        use(host, for: node)
        return host
    }
}

extension Failure {
    /// Whether an SSH address is unknown, does not respond, or leads to another machine.
    fileprivate var isAboutTheAddress: Bool { status == .notFound || status == .unavailable || status == .conflict }
}

extension APIClient {
    /// The SHA-256 of the cluster's CA certificate.
    ///
    /// - Throws: ``Failure`` unless the CA is named after the context's cluster ID, which rotations and restores keep.
    ///   A forged CA can have that name, but then its checksum matches no node of another cluster.
    func clusterChecksum(for context: SavedContext) async throws -> String {
        let trusted: String = try await self.access.authority()
        let certificate = CertificateAuthority(announced: trusted).certificate
        guard Certificate(pem: certificate)?.commonName == "Stellar \(context.cluster)" else {
            throw Failure("the cluster's CA does not belong to the context \(context.name)", status: .denied)
        }
        return HostDescription.checksum(ofAuthority: certificate)
    }
}
