import StellarAPI
import StellarCore
import StellarPlanning

/// Finds the domains and standby copies that depend on a node that is about to be removed.
package struct RemovalCheck: Sendable {
    struct Member: Sendable {
        var name: String
        /// Its public addresses, followed by its local ones.
        var addresses: [String] = []
        var isUp = true
        var isSchedulable = true
        var group = NodeGroups.main
    }

    struct CopiedVolume: Sendable {
        var name: String
        /// The node that has the primary; nil if there is no usable primary.
        var primary: String?
        /// The nodes that have a copy.
        var copies: [String]
        /// Whether the app asks for standby copies, so that the cluster replaces them.
        var hasPolicy = true
    }

    package var node: String
    var members: [Member]
    var volumes: [CopiedVolume] = []

    /// The reasons not to remove the node, each with a remedy.
    ///
    /// - Parameter domains: The addresses of each host name that the proxy serves.
    package func obstacles(domains: [String: Set<String>]) -> [String] {
        let offline = stranded(among: domains).map {
            "\($0) points only to \(node); \(remedy(for: domains[$0] ?? [])), and wait for the old one to expire"
        }
        return offline + volumes.compactMap { obstacle(for: $0) }
    }

    /// The host names that lead to no other node.
    package func stranded(among domains: [String: Set<String>]) -> [String] {
        domains.filter { leadOnlyToNode($0.value) }.keys.sorted()
    }

    /// The volumes for which draining the node may start a new standby copy.
    package var standbyVolumes: [String] { volumes.filter { $0.hasPolicy && isAtRisk($0) }.map(\.name) }

    private var remaining: [Member] { members.filter { $0.name != node && $0.isUp } }

    /// A record with a public address needs another public one.
    private func remedy(for record: Set<String>) -> String {
        let isPublic = record.contains { PublicIP.contains($0) }
        let choices = remaining.compactMap { member -> String? in
            let address = member.addresses.first { !isPublic || PublicIP.contains($0) }
            return address.map { "\(member.name) has \($0)" }
        }
        guard !choices.isEmpty else { return "add a node that visitors can reach, change the DNS record to it" }
        return "change its DNS record to another node (\(choices.prefix(3).joined(separator: ", ")))"
    }

    private func leadOnlyToNode(_ addresses: Set<String>) -> Bool {
        let own = members.first { $0.name == node }?.addresses ?? []
        let lost = Set(members.flatMap(\.addresses)).subtracting(remaining.flatMap(\.addresses))
        // A visitor may have only IPv4, or only IPv6.
        let families = Dictionary(grouping: addresses) { $0.contains(":") }.values
        return families.contains { lost.isSuperset(of: $0) && !Set($0).isDisjoint(with: own) }
    }

    private func isAtRisk(_ volume: CopiedVolume) -> Bool {
        let others = remaining.count { volume.copies.contains($0.name) }
        // A primary that moves may take the place of its only copy.
        if volume.primary == node { return volume.hasPolicy && others == 1 }
        return volume.copies.contains(node) && others == 0
    }

    private func obstacle(for volume: CopiedVolume) -> String? {
        guard isAtRisk(volume) else { return nil }
        let problem = "\(node) has the only standby copy of volume \(volume.name)"
        guard let primary = volume.primary else {
            return "\(problem), whose primary is not usable; see: \(Remedy("volumes", "list", volume.name))"
        }
        // As long as the primary's group has another node, its standby copies do not leave that group.
        let group = members.first { $0.name == primary }?.group
        let mayLeave = !volume.hasPolicy || members.count { $0.group == group } < 2
        let free = remaining.filter { $0.isSchedulable && $0.name != primary && (mayLeave || $0.group == group) }
        guard let spare = free.dropFirst(primary == node ? 1 : 0).first else {
            return
                "without \(node), no node can keep a standby copy of volume \(volume.name); add or uncordon one first"
        }
        return volume.hasPolicy ? nil : "\(problem); run: \(Remedy("volumes", "copy", volume.name, "--to", spare.name))"
    }
}

extension RemovalCheck {
    package init(of node: String, among nodes: [NodeView], cache: LiveAppCache) {
        self.node = node
        members = nodes.map { view in
            Member(
                name: view.id,
                addresses: cache.store.addresses(of: view.id).map { $0.public + $0.local } ?? [],
                isUp: view.isAvailable,
                isSchedulable: cache.store.reasonAgainst(view.id) == nil,
                group: view.labels.group
            )
        }
        volumes = cache.volumeReports(nodes: nodes).filter { $0.condition != .deleted }.map { report in
            CopiedVolume(
                name: "\(report.volume)",
                primary: report.condition == .ready ? report.primary?.node : nil,
                copies: report.copies.map(\.node),
                hasPolicy: cache.current.apps[report.volume.app]?.standby(of: report.volume) != nil
            )
        }
    }
}
