import StellarCore

@testable import StellarNet

private let zone = madeZone([
    Record(type: .a, name: "a.stellar", value: "10.0.0.2"),
    Record(type: .txt, name: "a.stellar", value: String(repeating: "t", count: 900)),
    Record(type: .cname, name: "c.stellar", value: "a.stellar"),
    Record(type: .cname, name: "o.stellar", value: "www.example.org"),
    Record(type: .srv, name: "a.stellar", value: "a.stellar", options: .init(service: "s", protocol: "tcp", port: 80)),
])

private func madeZone(_ records: [Record]) -> Zone {
    var zone = Zone(subnets: [IPv4Subnet("172.16.0.0/12")].compactMap { $0 })
    for (name, records) in Dictionary(grouping: records, by: \.name) { zone.set(records, of: .name(name)) }
    zone.setServices(["shop.web.stellar"], of: "shop")
    return zone
}

private let servers = [DNSUpstream(host: "10.0.0.1"), DNSUpstream(host: "10.0.0.2")]

/// Fuzzes a replica's response to an HTTP health check.
@Sendable func fuzzResponse(_ input: [UInt8]) {
    guard let response = HTTPResponse(input) else { return }
    require((200...599).contains(response.status), "a response has a final status")
    require(response.body.count <= input.count, "a response is no longer than its bytes")
}

/// Parses the input as a client's DNS query, an upstream response, and a zone change log.
@Sendable func fuzzDNS(_ input: [UInt8]) {
    LiveZone().update(with: ZoneChange.decode(lines: input[...]))
    if let message = try? DNSMessage(input) {
        for record in message.answers { _ = try? message.expandedData(of: record) }
    }
    for overStream in [false, true] {
        let client = NameserverMachine.Client(container: ZoneClient(app: "shop", access: NetworkAccess()))
        switch NameserverMachine.decide(
            input,
            zone: zone,
            client: client,
            overStream: overStream
        ) {
        case .drop: break
        case .respond(let response): requireResponse(response, to: input, overStream: overStream)
        case .forward(let query), .search(let query): fuzzForwarding(input, query, overStream)
        case .follow(let query, let aliases, let target):
            fuzzForwarding(input, query, overStream, aliases, target)
        }
    }
}

private func requireResponse(_ response: [UInt8], to query: [UInt8], overStream: Bool) {
    require(response.count <= (overStream ? DNSQuery.streamBytes : DNSQuery.datagramBytes), "a response has its limit")
    require(response.prefix(2) == query.prefix(2), "a response has the query's id")
    require((try? DNSMessage(response)) != nil, "a response decodes")
}

/// Uses the input as the response to its own query, first unchanged and then with the correct ID and question.
private func fuzzForwarding(
    _ input: [UInt8],
    _ query: DNSQuery,
    _ overStream: Bool,
    _ aliases: [NameserverMachine.Alias] = [],
    _ target: DNSName? = nil
) {
    var generator = SystemRandomNumberGenerator()
    let forwarded = UpstreamQuery(query, target: target)
    let client = ForwardedClient(query: query, overStream: overStream, aliases: aliases)
    var forwarding = Forwarding(forwarded, servers: servers)
    guard case .send(_, _, let sent) = forwarding.start(using: &generator) else { return }
    _ = forwarding.received(input, using: &generator)
    // Keep the input's flags, counts and records, but substitute the question that was sent.
    let end = DNSHeader.byteCount + forwarded.questionByteCount
    var reply =
        Array(sent.prefix(end)) + input.dropFirst(min(input.count, DNSHeader.byteCount + query.questionBytes.count))
    for index in 2..<min(DNSHeader.byteCount, input.count) where index != 4 && index != 5 {
        reply[index] = input[index]
    }
    reply[2] |= 0x80
    if case .finish(let outcome)? = forwarding.received(reply, using: &generator) {
        let response = client.response(outcome)
        require(
            response.count <= (overStream ? DNSQuery.streamBytes : DNSQuery.datagramBytes),
            "a response has its limit"
        )
        require(response.prefix(2) == input.prefix(2), "a response has the query's id")
    }
}

/// Parses the input as a DNS query from the proxy, and as a host name from a client.
@Sendable func fuzzProxy(_ input: [UInt8]) {
    let here = ProxyTarget(address: IPv4Address(127, 0, 0, 1), port: 1)
    for table in [nil, [], Array(repeating: here, count: 1000)] {
        let pages = ProxyNames.Pages(unknown: here, unavailable: here, redirect: here)
        let response = ProxyNames.respond(
            input,
            pages: pages,
            isSecure: { $0.hasPrefix("*") },
            challenge: { _, _ in here },
            table: { _ in table }
        )
        if let response { requireResponse(response, to: input, overStream: false) }
    }
    let host = String(decoding: input, as: UTF8.self)
    if ProxyTable.isFileName(host) { require(!host.contains("/") && host != "..", "a host is a file of its folder") }
    if let target = ProxyTarget(host) {
        require(ProxyTarget(target.description) == target, "a target survives its text")
    }
    _ = ProxyTarget(dialed: host)
    fuzzCaddyOutput(input)
}

/// Fuzzes what the kernel reports: an ICMP packet, WireGuard's state, IPv6 addresses and netlink messages.
@Sendable func fuzzNetlink(_ input: [UInt8]) {
    let text = String(decoding: input, as: UTF8.self)
    _ = TunnelPinger.Echo(packet: input, token: [0, 0, 0, 0])
    _ = WireGuardState(dump: text).changes(to: [])
    for address in IPv6Address.global(in: text) {
        require(IPv6Address(address.description) == address, "an IPv6 address survives its text")
    }
    guard let messages = try? NetlinkParser.messages(in: input[...]) else { return }
    for message in messages {
        _ = try? NetlinkAcknowledgement(message)
        _ = try? NetlinkParser.attributes(in: message.payload)
        _ = try? ConnectionTracking.Flow(message.payload)
        _ = HostConnections.socket(in: message.payload)?.peer.group.description
        _ = try? Link(message)
        _ = try? InterfaceAddress(message)
        _ = try? Route(message)
    }
}

/// Fuzzes the output of CNI plugins and iptables, and host files. The first byte selects the parser.
@Sendable func fuzzCNI(_ input: [UInt8]) {
    guard let first = input.first else { return }
    let bytes = Array(input.dropFirst())
    let text = String(decoding: bytes, as: UTF8.self)
    switch first % 6 {
    case 0:
        guard let result = try? CNIResult(text: text) else { return }
        _ = result.address(of: "eth0")
        require(result.addresses.allSatisfy { (0...32).contains($0.prefixLength) }, "a prefix has 0 to 32 bits")
    case 1: _ = IPAMPluginRequest.outcome(of: bytes)
    case 2:
        guard let subnet = IPv4Subnet("172.16.0.0/22"), let network = IPv4Subnet("172.16.0.0/12") else { return }
        let firewall = NodeFirewall(bridge: "stellar0", subnet: subnet, network: network)
        let saved = FirewallTables(text)
        _ = firewall.changes(from: saved)
        _ = firewall.removal(from: saved)
        var host = HostFirewall(entrances: [.init(interface: "eth0", address: subnet.network, isUplink: true)])
        host.add(iptables: text)
        host.add(nftables: text)
        _ = HostFirewall.inputTables(in: text)
        _ = host.drops(PublishedPort(8080...8081, to: 80))
    case 3:
        _ = MountTable.points(inFstab: text)
        _ = MountTable.mount(holding: "/run/stellar/ns", in: MountTable.parse(text))
    case 4:
        require(
            !HostResolution(resolvConf: text).servers.isEmpty,
            "there is always an upstream server"
        )
    default:
        guard let upstream = DNSUpstream(text) else { return }
        require(DNSUpstream(upstream.description) == upstream, "an upstream survives its text")
    }
}

extension IPAMPluginRequest {
    /// Parses the input as the standard input of `stellar-cni-ipam` for each CNI command, and checks that plugin errors
    /// are JSON objects. Returns the number of commands that accepted the input.
    fileprivate static func outcome(of input: [UInt8]) -> Int {
        let environment = ["CNI_CONTAINERID": "c", "CNI_IFNAME": "eth0", "CNI_PATH": "/x", "CNI_NETNS": "/n"]
        return ["ADD", "CHECK", "DEL"].reduce(0) { count, command in
            do {
                _ = try parse(environment: environment.merging(["CNI_COMMAND": command]) { $1 }) { input }
                return count + 1
            } catch let failure as CNIPluginError {
                require(failure.text.hasPrefix(#"{"code":"#), "an error is a JSON object")
                return count
            } catch {
                return count
            }
        }
    }
}

/// The request with which Caddy has a visitor's password checked.
func fuzzPassword(_ bytes: [UInt8]) {
    guard let attempt = PasswordGate.attempt(in: bytes) else { return }
    precondition(attempt.password.count < 512 && !attempt.password.contains(0), "libcrypt would read another password")
}
