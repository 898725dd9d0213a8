import StellarRPC

/// The addresses that a context has learned from its cluster. A node may be compromised, so they are validated first.
struct LearnedAddresses: Codable, Sendable, Equatable {
    /// The limit for each list of addresses to try. It bounds the wait for a cluster that is down.
    static let maximumCandidates = 32
    /// A cluster's domains usually lead to the same nodes, so a few are enough.
    static let maximumDomains = 8
    /// More than a cluster can have. It bounds the size of the file.
    private static let maximumNodes = 1000

    /// The cluster's ID. It is empty before the first connection.
    var cluster = ""
    /// The cluster's CA certificate at the first connection. No node can change it.
    var authority = ""
    var isRehearsal = false
    /// The API or SSH address that worked last.
    var last: String?
    var api: [String] = []
    /// API addresses that have worked although the cluster did not list them, such as a forwarded port.
    var unlisted: [String] = []
    var domains: [String] = []
    /// The names of the nodes.
    var members: [String] = []
    /// SSH addresses by node name.
    var ssh: [String: String] = [:]
    /// SSH addresses that the user has given, and that the cluster has yet to be told, by node name.
    var unshared: [String: String] = [:]

    /// Replaces the addresses with those that the node at `source` has listed.
    mutating func update(with response: AccessAddressesResponse, from source: String) {
        let listed = response.addresses.filter { Self.isAPIAddress($0) }
        let added = Self.isAPIAddress(source) && !api.contains(source) ? [source] : []
        unlisted = (added + unlisted).filter { !listed.contains($0) }.firstDistinct(Self.maximumDomains)
        api = listed.firstDistinct(Self.maximumCandidates)
        domains = response.domains.filter(\.isPlainHost).firstDistinct(Self.maximumDomains)
        cluster = String(decoding: response.cluster.utf8.prefix(64), as: UTF8.self)
        if authority.isEmpty { authority = CertificateAuthority(announced: response.authority).certificate }
        isRehearsal = response.rehearsal
        last = source
        let nodes = response.nodes.filter { $0.name.utf8.count < 256 }.prefix(Self.maximumNodes)
        members = nodes.map(\.name).sorted()
        ssh = [:]
        for node in nodes { ssh[node.name] = SSHHost(untrusted: node.ssh)?.description }
    }

    /// The addresses to try, in order. Addresses learned from the cluster replace the ones in the login file.
    func candidates(for login: LoginFile, domains extra: [String]) -> [RPCAddress] {
        let known = ([last ?? ""] + api + unlisted).compactMap { RPCAddress($0) }
        let direct = known.isEmpty ? login.addresses : known
        let ports = (direct + login.addresses).compactMap { address -> Int? in
            guard case .tcp(_, let port) = address else { return nil }
            return port
        }
        // A rehearsal has the same CA as the original cluster, to which its domains lead.
        let names = isRehearsal ? [] : (extra + domains + login.domains).filter(\.isPlainHost)
        let named = ports.firstDistinct(2).flatMap { port in
            names.firstDistinct(Self.maximumDomains).map { RPCAddress.tcp(host: $0, port: port) }
        }
        return (direct + named).firstDistinct(.max)
    }

    /// The SSH hosts to try, in order, without those of removed nodes.
    ///
    /// - Parameters:
    ///   - first: The address with which the context was saved.
    ///   - own: The addresses that the user has given, by node name.
    func candidates(startingWith first: SSHHost, own: [String: SSHHost]) -> [SSHHost] {
        let removed = own.filter { !members.isEmpty && !members.contains($0.key) && unshared[$0.key] == nil }.values
        let given = ([first] + own.sorted { $0.key < $1.key }.map(\.value)).filter { !removed.contains($0) }
        let all: [String] = [last ?? ""] + given.map(\.description) + ssh.values.sorted()
        let hosts = all.firstDistinct(Self.maximumCandidates).compactMap { SSHHost($0) }
        return hosts.isEmpty ? [first] : hosts
    }

    /// The SSH addresses to tell the cluster: the ones that the user has just given, and the ones that it lacks.
    func addressesToShare(own: [String: SSHHost]) -> [String: String] {
        own.filter { ssh[$0.key] == nil }.mapValues(\.description).merging(unshared) { $1 }.filter {
            members.contains($0.key) && SSHHost(untrusted: $0.value) != nil
        }
    }

    /// A Unix socket is not accepted, because connections to it do not use TLS.
    private static func isAPIAddress(_ text: String) -> Bool {
        guard let address = RPCAddress(text), case .tcp(let host, _) = address else { return false }
        return host.isPlainHost && address.description == text
    }
}

extension SSHHost {
    /// Parses an SSH address that someone else has supplied.
    ///
    /// ssh may pass the user and the host to a shell (`ProxyCommand` in ssh_config(5)), so only plain names are accepted.
    package init?(untrusted text: String) {
        guard text.utf8.count < 300, let host = SSHHost(text), host.socket == StellarEndpoint.defaultSocket else {
            return nil
        }
        let parts = host.destination.split(separator: "@", maxSplits: 1, omittingEmptySubsequences: false)
        guard parts.allSatisfy({ String($0).isPlainHost }), (host.port ?? "22").isPlainHost else { return nil }
        self = host
    }
}

extension String {
    /// Whether this has only the characters of a DNS name or an IP address, and does not look like an option.
    package var isPlainHost: Bool {
        (1...253).contains(utf8.count) && !hasPrefix("-")
            && allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || ".-_:".contains($0)) }
    }
}

extension Array where Element: Hashable {
    /// Returns up to `count` elements in their order, without repetitions.
    package func firstDistinct(_ count: Int) -> [Element] {
        var seen: Set<Element> = []
        return filter { seen.count < count && seen.insert($0).inserted }
    }
}
