package import NIOCore

/// Tracks a server's connections by client host, and picks one to evict when the connection limit is reached.
///
/// The first choice is the oldest idle connection of the host with the most connections, among hosts that have an idle
/// one. Otherwise the oldest connection of the largest host is evicted. A host never evicts a connection of a host that
/// has fewer. As a result, neither a single host nor idle connections can lock out other clients.
///
/// Three quarters of the table are reserved for members. While unauthenticated clients hold more than a quarter, only
/// they are evicted.
package struct ConnectionTable<ID: Hashable & Sendable>: Sendable {
    private struct Entry: Sendable {
        var id: ID
        /// Returns whether the connection has an open call.
        var isBusy: @Sendable () -> Bool
        var isMember = false
    }

    package enum Admission: Hashable, Sendable {
        case free
        case inPlace(of: ID)
        /// The table is full and no connection can be evicted.
        case refused
    }

    private let limit: Int
    /// Each host's connections, oldest first.
    private var entries: [String: [Entry]] = [:]
    private var hosts: [ID: String] = [:]

    package init(limit: Int) { self.limit = limit }

    package var count: Int { hosts.count }

    package mutating func add(_ id: ID, from host: String, isBusy: @escaping @Sendable () -> Bool) -> Admission {
        var admission = Admission.free
        if count >= limit {
            guard let other = replaceable(by: host) else { return .refused }
            remove(other)
            admission = .inPlace(of: other)
        }
        hosts[id] = host
        entries[host, default: []].append(Entry(id: id, isBusy: isBusy))
        return admission
    }

    /// Records that a connection comes from a node or a client that is logged in.
    package mutating func markMember(_ id: ID) {
        guard let host = hosts[id], let index = entries[host]?.firstIndex(where: { $0.id == id }) else { return }
        entries[host]?[index].isMember = true
    }

    private func replaceable(by host: String) -> ID? {
        let unauthenticated = entries.mapValues { $0.filter { !$0.isMember } }
        let entries = unauthenticated.values.joined().count > limit / 4 ? unauthenticated : entries
        let own = entries[host, default: []].count
        let hosts = entries.sorted { ($0.value.count, $0.key) > ($1.value.count, $1.key) }
        for (other, connections) in hosts where other == host || connections.count > own {
            if let idle = connections.first(where: { !$0.isBusy() }) { return idle.id }
        }
        guard let most = hosts.first?.value, own + 1 < most.count else { return nil }
        return most.first?.id
    }

    package mutating func remove(_ id: ID) {
        guard let host = hosts.removeValue(forKey: id) else { return }
        entries[host]?.removeAll { $0.id == id }
        if entries[host]?.isEmpty == true { entries[host] = nil }
    }
}

extension SocketAddress {
    /// The key for per-host limits: an IPv4 address, or an IPv6 /64, which one host may own (RFC 6177).
    package var hostKey: String {
        guard case .v6(let address) = self else { return ipAddress ?? "" }
        // In `sockaddr_in6`, the address follows the family, port and flow label.
        let bytes = withUnsafeBytes(of: address.address) { Array($0[8..<24]) }
        // An IPv4 address in an IPv6 one (RFC 4291, section 2.5.5.2).
        let isMapped = bytes.prefix(10).allSatisfy { $0 == 0 }
        return (isMapped ? bytes[...] : bytes.prefix(8)).map { String($0, radix: 16) }.joined(separator: ":")
    }
}
