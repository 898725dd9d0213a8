import StellarCore
import StellarPlatform

/// The host names, networks and ports that a login which is limited to some apps may give to those apps.
package struct SharedGrant: Sendable, Hashable {
    /// The grant is embedded in a certificate, so it must stay small.
    package static let maximumEntries = 16
    private static let maximumPatternBytes = 128

    /// Patterns in lower case, in which `*` matches any text.
    package var hosts: [String]
    /// Patterns for cluster-wide network names.
    package var networks: [String]
    /// Ports or ranges, such as `8080` or `9100-9199`, for both TCP and UDP.
    package var ports: [String]

    package init(hosts: [String] = [], networks: [String] = [], ports: [String] = []) {
        self.hosts = hosts.map { $0.lowercased() }
        self.networks = networks
        self.ports = ports
    }

    /// Parses ``entries``; nil if one is unknown or invalid.
    init?(entries: [String]) {
        func values(_ prefix: String) -> [String] {
            entries.filter { $0.hasPrefix(prefix) }.map { String($0.dropFirst(prefix.count)) }
        }
        self.init(hosts: values("host="), networks: values("network="), ports: values("port="))
        guard self.entries.count == entries.count, problem == nil else { return nil }
    }

    /// The grant as `host=PATTERN`, `network=PATTERN` and `port=RANGE`.
    package var entries: [String] {
        hosts.map { "host=\($0)" } + networks.map { "network=\($0)" } + ports.map { "port=\($0)" }
    }

    package var isEmpty: Bool { hosts.isEmpty && networks.isEmpty && ports.isEmpty }

    /// Why the grant is invalid; nil if it is valid.
    package var problem: String? {
        guard hosts.count + networks.count + ports.count <= Self.maximumEntries else {
            return "a login can have at most \(Self.maximumEntries) hosts, networks and ports; use patterns and ranges"
        }
        for name in hosts + networks
        where name.utf8.count > Self.maximumPatternBytes || !Name.isWord(name, marks: "_-.*") {
            return
                "invalid pattern \(quoted(name)): use 1 to \(Self.maximumPatternBytes) letters, digits, _, -, . and *"
        }
        return ports.first { PublishedPort.range($0) == nil }.map {
            "invalid port \(quoted($0)): use a number or a range, such as 8080 or 9100-9199"
        }
    }

    package func covers(host: String) -> Bool { hosts.contains { fnmatch($0, host, 0) == 0 } }

    /// Whether a pattern singles out a host under a wildcard, as `pr-*.example.com` does and `*.example.com` does not.
    package func singlesOut(host: String, under wildcard: String) -> Bool {
        hosts.contains { fnmatch($0, host, 0) == 0 && fnmatch($0, wildcard, 0) != 0 }
    }

    package func covers(network: String) -> Bool { networks.contains { fnmatch($0, network, 0) == 0 } }

    package var portRanges: [ClosedRange<UInt16>] { ports.compactMap(PublishedPort.range) }
}

extension AccessGrantRequest {
    package var shared: SharedGrant { SharedGrant(hosts: hosts, networks: networks, ports: ports) }
}

extension AccessCredential {
    package var shared: SharedGrant {
        get { SharedGrant(hosts: hosts, networks: networks, ports: ports) }
        set {
            hosts = newValue.hosts
            networks = newValue.networks
            ports = newValue.ports
        }
    }
}
