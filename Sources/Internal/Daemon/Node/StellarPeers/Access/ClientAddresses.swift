package import StellarAPI
package import StellarCore
package import StellarState
import StellarSystem
import SwiftProtobuf

/// The addresses at which clients can reach the cluster.
package struct ClientAddresses: Sendable {
    /// These keep a login file small enough for a CI secret.
    private static let maximumAddresses = 32
    private static let maximumDomains = 8

    private let store: any StoreBackend
    private let nodes: [NodeView]

    /// - Parameter nodes: The members that gossip knows, this node first.
    package init(store: any StoreBackend, nodes: [NodeView]) {
        self.store = store
        self.nodes = nodes
    }

    /// The nodes that have not been removed, live ones first. After a restart, only the store may know some of them.
    private var members: [String] {
        let live = nodes.filter(\.isAvailable).map(\.id)
        let others = (nodes.map(\.id) + store.keys(in: Tables.nodeInfo)).filter { !store.isForgotten($0) }
        return (live + others).firstDistinct(.max).filter { !store.contains($0, in: Tables.removedNodes) }
    }

    /// - Parameters:
    ///   - apps: The apps whose domains to list.
    ///   - publicAddress: This node's `PublicAddress` setting, which is listed if it is a DNS name.
    ///   - includesSSH: Whether the caller may see SSH addresses.
    package func listing(apps: [App], publicAddress: String, includesSSH: Bool) -> AccessAddressesResponse {
        let names = members
        var response = AccessAddressesResponse()
        response.addresses = Self.ordered(
            names.compactMap { store.addresses(of: $0) },
            advertised: nodes.filter { names.contains($0.id) }.map(\.address)
        )
        let own = [publicAddress, store.get(.only, from: Tables.dashboardHost) ?? ""]
        let domains = (own + apps.flatMap(\.domains).sorted()).filter {
            $0.isPlainHost && $0.contains(".") && IPv4Address($0) == nil
        }
        response.rehearsal = store.isRehearsal
        if !response.rehearsal { response.domains = domains.firstDistinct(Self.maximumDomains) }
        for name in names {
            var node = AccessNodeEntry()
            node.name = name
            if includesSSH { node.ssh = store.get(name, from: Tables.sshAddresses) ?? "" }
            response.nodes.append(node)
        }
        return response
    }

    /// Returns public addresses, then local ones. Tunnel addresses are left out, because only nodes can reach them.
    static func ordered(_ records: [NodeAddresses], advertised: [String]) -> [String] {
        func addresses(_ hosts: (NodeAddresses) -> [String]) -> [HostPort] {
            records.flatMap { record in hosts(record).map { HostPort(host: $0, port: Int(record.apiPort)) } }
        }
        let outside = addresses { $0.public }
        let inside = advertised.compactMap { HostPort($0) } + addresses { $0.local }
        let usable = (outside + inside).filter { address in
            IPv4Address(address.host).map { !IPv4Subnet.tunnels.contains($0) } ?? true
        }
        return usable.map(\.description).firstDistinct(maximumAddresses)
    }

    package func setSSHAddress(_ address: String, of node: String) async throws {
        guard SSHHost(untrusted: address) != nil else {
            throw StellarError(.invalidArgument, "invalid SSH address: use ssh://[USER@]HOST[:PORT]")
        }
        guard members.contains(node) else { throw StellarError(.notFound, "there is no such node") }
        try await store.update(node, in: Tables.sshAddresses, to: address)
    }
}
