package import StellarCore

/// The nameserver's own records, indexed by owner name. The cost of an update does not depend on the zone's size.
///
/// User-created records hide container records with the same owner name.
package struct Zone: Sendable {
    /// The domain of all names of containers; queries for names below it are never forwarded.
    static let domain = DNSName(wire: [7] + Array("stellar".utf8) + [0])
    /// The nameserver itself, as its domain's NS record names it.
    static let server = DNSName(wire: [2] + Array("ns".utf8) + domain.wire)

    /// The origin of a group of records that are replaced together.
    package enum Source: Sendable, Hashable, Codable {
        /// The user-created records for this name.
        case name(String)
        /// A replica on a node. A replica that is moving can be on two nodes at once.
        case replica(ContainerID, node: String)
        /// This node's address for the service with this DNS name. It hides the A records of the service's replicas.
        case service(String)
    }

    /// A public host name that containers reach at this node's proxy. Only its address queries are answered locally.
    package struct ProxiedHost: Sendable, Hashable, Codable {
        var address: IPv4Address
        /// The only app that gets this answer; nil for all apps.
        var app: String?

        package init(address: IPv4Address, app: String? = nil) {
            self.address = address
            self.app = app
        }
    }

    /// A record with its owner name.
    struct Owned: Sendable {
        var owner: DNSName
        var data: DNSRecordData
        /// The name that the record points to, used for the additional section and to follow CNAMEs.
        var target: DNSName?
    }

    /// A record of an owner name.
    struct Entry: Sendable {
        var source: Source
        var data: DNSRecordData
        var target: DNSName?

        fileprivate var isOfService: Bool { if case .service = source { true } else { false } }
    }

    private var made: [DNSName: [Entry]] = [:]
    private var replicas: [DNSName: [Entry]] = [:]
    /// The number of owner names at or below each name. Every name in this table exists (RFC 8020).
    private var present: [DNSName: Int] = [:]
    /// The owner names of a source's records.
    private var owners: [Source: [DNSName]] = [:]
    /// The service names of each app. They exist even while no replica is running.
    private var services: [String: [DNSName]] = [:]
    var names = ServiceNames()
    private var proxiedHosts: [DNSName: ProxiedHost] = [:]
    /// The number of wildcard records. Lookups skip the wildcard search if it is 0.
    private var wildcards = 0

    /// The container subnets. Reverse lookups in them are never forwarded.
    package var subnets: [IPv4Subnet]

    /// - Parameter subnets: The container subnets.
    package init(subnets: [IPv4Subnet] = []) {
        self.subnets = subnets
        exists(Self.domain, 1)
    }

    /// Replaces the records of a source.
    ///
    /// - Returns: The records that were skipped because their name or value is invalid, each with the reason.
    @discardableResult
    package mutating func set(_ records: [Record], of source: Source) -> [(record: Record, reason: String)] {
        var rejected: [(record: Record, reason: String)] = []
        var new: [Owned] = []
        for record in records {
            do {
                new += try ZoneRecords.owned(record)
            } catch {
                rejected.append((record, error.reason))
            }
        }
        switch source {
        case .replica(let id, _): new += Self.reverse(records, to: id.dnsName)
        case .service(let name): new += Self.reverse(records, to: name)
        case .name: break
        }
        set(new, of: source)
        return rejected
    }

    /// The PTR records for the addresses of `owner`.
    private static func reverse(_ records: [Record], to owner: String) -> [Owned] {
        guard let name = DNSName(owner) else { return [] }
        return records.filter { $0.type == .a && $0.name == owner }.compactMap { record in
            IPv4Address(record.value).map { Owned(owner: $0.reverseName, data: DNSRecordData(.ptr, name.wire)) }
        }
    }

    private mutating func set(_ records: [Owned], of source: Source) {
        let isMade = if case .name = source { true } else { false }
        let layer = isMade ? \Self.made : \Self.replicas
        for owner in owners.removeValue(forKey: source) ?? [] {
            self[keyPath: layer][owner]?.removeAll { $0.source == source }
            if self[keyPath: layer][owner]?.isEmpty == true { self[keyPath: layer][owner] = nil }
            exists(owner, -1)
        }
        var names: [DNSName] = []
        for record in records {
            let entry = Entry(source: source, data: record.data, target: record.target)
            self[keyPath: layer][record.owner, default: []].append(entry)
            guard !names.contains(record.owner) else { continue }
            names.append(record.owner)
            exists(record.owner, 1)
        }
        if !names.isEmpty { owners[source] = names }
    }

    /// Sets the names of an app's services. Pass an empty list for a deleted app.
    package mutating func setServices(_ names: [String], of app: String) {
        let new = names.compactMap { DNSName($0)?.lowercased }
        guard services[app] ?? [] != new else { return }
        for name in services[app] ?? [] { exists(name, -1) }
        for name in new { exists(name, 1) }
        services[app] = new.isEmpty ? nil : new
    }

    mutating func setProxiedHosts(_ hosts: [String: ProxiedHost]) {
        proxiedHosts = [:]
        for (text, host) in hosts {
            if let name = DNSName(text) { proxiedHosts[name.lowercased] = host }
        }
    }

    private mutating func exists(_ name: DNSName, _ change: Int) {
        if name.isWildcard { wildcards += change }
        var name = name
        while name != .root {
            let count = (present[name] ?? 0) + change
            present[name] = count > 0 ? count : nil
            name = name.parent
        }
    }

    // MARK: - Lookups, all in lower case

    /// Returns the records of a name or of a wildcard that covers it (RFC 4592), or nil if there are none.
    func entries(_ name: DNSName) -> [Entry]? {
        if let found = made[name] { return found }
        if let found = replicas[name] {
            return found.contains(where: \.isOfService) ? found.filter { $0.isOfService || $0.data.type != .a } : found
        }
        if let service = service(listedBy: name) { return replicas[service]?.filter { !$0.isOfService }.nonEmpty }
        guard wildcards > 0, present[name] == nil else { return nil }
        var encloser = name.parent
        while encloser != .root, present[encloser] == nil { encloser = encloser.parent }
        return encloser == .root ? nil : made[encloser.wildcard]
    }

    /// The service whose replicas `name` lists, if it has the form `tasks.app.service.stellar`.
    private func service(listedBy name: DNSName) -> DNSName? {
        guard name.wire.starts(with: DNSName.tasksLabel), name.labels.count == 4, name.isWithin(Self.domain),
            present[name.parent] != nil
        else { return nil }
        return name.parent
    }

    /// The address of this node's proxy, if the container should use it for a public host name.
    func proxyAddress(of name: DNSName, for client: ZoneClient) -> IPv4Address? {
        guard let host = proxiedHosts[name], !client.access.isInternal else { return nil }
        return host.app == nil || host.app == client.app ? host.address : nil
    }

    /// Whether the name has user-created records.
    func isMade(_ name: DNSName) -> Bool { made[name] != nil }

    /// Whether a name or one below it has records, or is the name of a service.
    func exists(_ name: DNSName) -> Bool { present[name] != nil || service(listedBy: name) != nil }

    /// Whether the name is the reverse name of a container address.
    func hasAddress(reverse name: DNSName) -> Bool {
        guard let address = IPv4Address(reverse: name) else { return false }
        return subnets.contains { $0.contains(address) }
    }
}

extension DNSName {
    /// In front of a service's name, this label asks for the addresses of its replicas, as in Docker Swarm.
    static let tasksLabel: [UInt8] = [5] + Array("tasks".utf8)

    fileprivate var isWildcard: Bool { wire.count > 2 && wire[0] == 1 && wire[1] == UInt8(ascii: "*") }

    fileprivate var wildcard: DNSName { DNSName(wire: [1, UInt8(ascii: "*")] + wire) }
}

extension IPv4Address {
    /// Reads `2.0.16.172.in-addr.arpa` (RFC 1035, section 3.5), in lower case.
    init?(reverse name: DNSName) {
        let labels = name.labels
        guard labels.count == 6, labels[4].elementsEqual("in-addr".utf8), labels[5].elementsEqual("arpa".utf8) else {
            return nil
        }
        self.init(labels.prefix(4).reversed().map { String(decoding: $0, as: UTF8.self) }.joined(separator: "."))
    }

    /// The name under which the address has its PTR record.
    var reverseName: DNSName {
        let labels = octets.reversed().map { Array("\($0)".utf8) } + [Array("in-addr".utf8), Array("arpa".utf8)]
        return DNSName(wire: labels.flatMap { [UInt8($0.count)] + $0 } + [0])
    }
}
