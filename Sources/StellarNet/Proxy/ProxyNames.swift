package import StellarCore

/// Where a replica takes requests.
package struct ProxyTarget: Sendable, Hashable, Comparable, LosslessStringConvertible {
    package var address: IPv4Address
    package var port: UInt16

    package init(address: IPv4Address, port: UInt16) {
        (self.address, self.port) = (address, port)
    }

    /// Reads `172.16.0.2:8080`.
    package init?(_ description: String) {
        let parts = description.split(separator: ":", omittingEmptySubsequences: false)
        guard parts.count == 2, let address = IPv4Address(String(parts[0])), let port = UInt16(parts[1]) else {
            return nil
        }
        self.init(address: address, port: port)
    }

    /// Reads the address that the proxy dials, as ``ProxyNames`` gave it: `172-16-0-2.address.:8080`.
    package init?(dialed text: String) {
        guard let dot = text.firstIndex(of: "."), let colon = text.lastIndex(of: ":") else { return nil }
        self.init("\(text[..<dot])".replacing("-", with: ".") + "\(text[colon...])")
    }

    package var description: String { "\(address):\(port)" }

    package static func < (left: Self, right: Self) -> Bool { (left.address, left.port) < (right.address, right.port) }
}

/// The nameserver that the proxy asks where the replicas of a host are: `HOST.https.route` has an SRV record for each, whose target
/// `172-16-0-2.address` is its address. So no change of replicas changes the proxy's configuration. `HOST.http.route` is the same,
/// or leads to a redirect where the host has HTTPS; `xTOKENx.HOST.challenge.route` leads there to what answers the
/// authority that sent the token. `KEY.path` has the replicas of a route with settings of its own.
///
/// Pure; ``ProxyNamesServer`` is the driver.
package enum ProxyNames {
    /// Records of a response: as many as fit 1232 bytes. A request needs one.
    static let maximumRecords = 24

    /// What the proxy answers itself.
    package struct Pages: Sendable, Hashable {
        /// For hosts of no app.
        package var unknown: ProxyTarget
        /// For hosts without a running replica.
        package var unavailable: ProxyTarget
        /// For requests by HTTP for hosts with HTTPS.
        package var redirect: ProxyTarget

        package init(unknown: ProxyTarget, unavailable: ProxyTarget, redirect: ProxyTarget) {
            (self.unknown, self.unavailable, self.redirect) = (unknown, unavailable, redirect)
        }
    }

    /// The name to query for a host and a scheme, or for what stands in their place in the proxy's configuration.
    package static func name(of host: String, _ scheme: String) -> String { "\(host).\(scheme).route" }

    /// The name to query for what an authority requests from a host. Resolvers take no label that begins or ends with `-`, as tokens do.
    package static func name(ofChallenge token: String, _ host: String) -> String {
        name(of: "x\(token)x.\(host)", "challenge")
    }

    /// The name to query for a route that the proxy's configuration has.
    ///
    /// - Parameter isTLS: The proxy speaks TLS to its replicas, and so not to our pages.
    package static func name(ofRoute key: String, isTLS: Bool = false) -> String {
        isTLS ? "\(key).tls.path" : "\(key).path"
    }

    /// The name whose only SRV record is one replica.
    ///
    /// - Parameter target: the target of an earlier SRV record, such as `172-16-0-2.address.`.
    package static func name(ofTarget target: String, port: String) -> String { "\(port).\(target)" }

    /// - Parameters:
    ///   - challenge: what answers for a host and a token.
    ///   - table: the replicas of a file's name; empty if none runs, nil if no app has it.
    ///   - isSecure: whether a host, or a wildcard, has HTTPS.
    /// - Returns: nil where the bytes are not a query.
    static func respond(
        _ bytes: [UInt8],
        pages: Pages,
        isSecure: (String) -> Bool,
        challenge: (_ host: String, _ token: String) -> ProxyTarget,
        table: (String) -> [ProxyTarget]?
    ) -> [UInt8]? {
        let query: DNSQuery
        switch DNSQuery.read(bytes) {
        case .drop: return nil
        case .reject(let response): return response
        case .query(let read): query = read
        }
        var builder = DNSResponseBuilder(query, overStream: false, isAuthoritative: true)
        let labels = query.question.name.lowercased.labels.map { String(decoding: $0, as: UTF8.self) }
        guard let kind = labels.last, labels.count > 1 else { return builder.finished(.noSuchName) }
        switch (kind, query.question.type) {
        case ("address", .a):
            guard let address = IPv4Address(labels[0].replacing("-", with: ".")) else {
                return builder.finished(.noSuchName)
            }
            builder.answer(DNSRecordData(.a, address.octets))
        case ("address", .srv) where labels.count == 3:
            guard let target = ProxyTarget(dialed: "\(labels[1]).:\(labels[0])") else { break }
            answer([target], in: &builder)
        // Only the configuration names routes, never a client.
        case ("route", .srv) where labels.count > 2, ("path", .srv):
            let isChallenge = labels[labels.count - 2] == "challenge"
            let names = labels.dropLast(2).dropFirst(isChallenge ? 1 : 0)
            guard kind == "path" || !(names.first ?? "").hasPrefix(ProxyTable.routePrefix) else { break }
            let host = names.joined(separator: ".")
            let wildcard = (["*"] + names.dropFirst()).joined(separator: ".")
            var backends: [ProxyTarget]
            if kind == "path" {
                backends = table(ProxyTable.file(ofRoute: labels[0])) ?? [pages.unknown]
            } else if labels[labels.count - 2] != "https", isSecure(host) || isSecure(wildcard) && table(host) == nil {
                backends = [isChallenge ? challenge(host, String(labels[0].dropFirst().dropLast())) : pages.redirect]
            } else {
                backends = table(host) ?? table(wildcard) ?? [pages.unknown]
            }
            if backends.isEmpty { backends = [pages.unavailable] }
            // Without an answer, the proxy itself responds with 503.
            let isPage = backends == [pages.unavailable] || backends == [pages.unknown]
            if kind == "path", labels.count == 3, isPage { break }
            // If they do not all fit, each query gets a different part of the list.
            let first = backends.count > maximumRecords ? Int(query.header.id) % backends.count : 0
            answer((backends[first...] + backends[..<first]).prefix(maximumRecords), in: &builder)
        // An address has no AAAA record.
        case ("address", _), ("route", _), ("path", _): break
        default: return builder.finished(.noSuchName)
        }
        return builder.finished()
    }

    /// Adds an SRV record for each target. The priorities differ, because Go's resolver shuffles records of equal priority
    /// (RFC 2782), and round robin needs a stable order.
    private static func answer(_ targets: some Sequence<ProxyTarget>, in builder: inout DNSResponseBuilder) {
        for (priority, target) in targets.enumerated() {
            guard let name = DNSName("\(target.address)".replacing(".", with: "-") + ".address") else { continue }
            var writer = DNSWriter(capacity: 32)
            for number in [UInt16(priority), 1, target.port] { writer.append(number) }
            writer.append(name.wire)
            builder.answer(DNSRecordData(.srv, writer.bytes))
        }
    }
}
