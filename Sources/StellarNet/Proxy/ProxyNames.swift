package import StellarCore

/// The address and port at which a replica accepts requests.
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

/// Answers the proxy's DNS queries for replicas, so that replicas can change without reloading the proxy.
///
/// - `HOST.https.route` has one SRV record per replica. A target such as `172-16-0-2.address` encodes its IP address.
/// - `HOST.http.route` is the same, but points to a redirect if the host name uses HTTPS.
/// - `xTOKENx.HOST.challenge.route` points to the server that answers the ACME challenge with that token.
/// - `KEY.path` lists the replicas of a route that has its own settings. `KEY.SECONDS.path` also says for how long
///   the proxy retries its requests.
/// - `NAME.wait` points to ``ProxyNames/hold`` for as long as one of the names above does, and then to a built-in page.
/// - `TARGET.NAME.other` lists the replicas of one of those names that run another version than the replica `TARGET`.
///
/// This type does no I/O. ``ProxyNamesServer`` is the driver.
package enum ProxyNames {
    /// The number of records that fit in a 1232-byte response. A request needs only one.
    static let maximumRecords = 24
    /// How long the proxy retries a request, unless its route sets another duration.
    private static let defaultTrySeconds: UInt32 = 5

    /// Stands in for the replicas of a route while they are replaced. It refuses connections, and the proxy then holds the request.
    package static let hold = ProxyLoopback.hold.target(port: 0)

    /// Returns the name that says whether the requests for another name are still held.
    package static func name(waitingFor name: String) -> String { "\(name).wait" }

    /// Returns the name of the replicas behind `name` that run another version than one of them.
    ///
    /// - Parameter target: the target of an earlier SRV record, such as `172-16-0-2.address.`.
    package static func name(_ name: String, otherThan target: String) -> String { "\(target)\(name).other" }

    /// The target of an SRV record for this address, such as `172-16-0-2.address`.
    package static func target(for address: IPv4Address) -> String {
        "\(address)".replacing(".", with: "-") + targetDomain
    }

    package static let targetDomain = ".address"

    /// The addresses of the proxy's built-in pages.
    package struct Pages: Sendable, Hashable {
        /// The page for host names that belong to no app.
        package var unknown: ProxyTarget
        /// The page for host names without a running replica.
        package var unavailable: ProxyTarget
        /// The redirect from HTTP to HTTPS.
        package var redirect: ProxyTarget

        package init(unknown: ProxyTarget, unavailable: ProxyTarget, redirect: ProxyTarget) {
            (self.unknown, self.unavailable, self.redirect) = (unknown, unavailable, redirect)
        }
    }

    /// Returns the name to query for a host name and scheme. Either can be a placeholder in the proxy's configuration.
    package static func name(of host: String, _ scheme: String) -> String { "\(host).\(scheme).route" }

    /// Returns the name to query for an ACME challenge. The token is wrapped in `x`, because it may start or end with
    /// `-`, which resolvers reject.
    package static func name(ofChallenge token: String, _ host: String) -> String {
        name(of: "x\(token)x.\(host)", "challenge")
    }

    /// Returns the name to query for a route in the proxy's configuration.
    ///
    /// - Parameters:
    ///   - isTLS: Whether the proxy connects to the replicas over TLS, which the built-in pages do not support.
    ///   - tryDuration: How long the proxy retries the route's requests, or nil for the default.
    package static func name(ofRoute key: String, isTLS: Bool = false, tryDuration: Duration? = nil) -> String {
        let prefix = tryDuration.map { "\(key).\($0.components.seconds)" } ?? key
        return isTLS ? "\(prefix).tls.path" : "\(prefix).path"
    }

    /// The name whose only SRV record is one replica.
    ///
    /// - Parameter target: the target of an earlier SRV record, such as `172-16-0-2.address.`.
    package static func name(ofTarget target: String, port: String) -> String { "\(port).\(target)" }

    /// - Parameters:
    ///   - challenge: Returns the server that answers the ACME challenge for a host name and token.
    ///   - table: Returns the replicas for a file name: empty if none is running, or nil if no app has the name.
    ///   - isSecure: Returns whether a host name or wildcard uses HTTPS.
    ///   - waiting: For a file without replicas, returns a target that makes the proxy retry, or nil to give up.
    ///   - otherVersions: Returns the targets in a file whose version differs from that at an address.
    /// - Returns: The response, or nil if the bytes are not a query.
    static func respond(
        _ bytes: [UInt8],
        pages: Pages,
        isSecure: (String) -> Bool,
        challenge: (_ host: String, _ token: String) -> ProxyTarget,
        table: (String) -> [ProxyTarget]?,
        waiting: (_ file: String, _ tryDuration: Duration) -> ProxyTarget? = { _, _ in nil },
        otherVersions: (_ file: String, IPv4Address) -> [ProxyTarget] = { _, _ in [] }
    ) -> [UInt8]? {
        let query: DNSQuery
        switch DNSQuery.read(bytes) {
        case .drop: return nil
        case .reject(let response): return response
        case .query(let read): query = read
        }
        var builder = DNSResponseBuilder(query, overStream: false, isAuthoritative: true)
        var labels = query.question.name.lowercased.labels.map { String(decoding: $0, as: UTF8.self) }
        let isWaiting = labels.last == "wait"
        let asked = labels.last == "other" ? IPv4Address(labels[0].replacing("-", with: ".")) : nil
        if isWaiting || asked != nil { labels = labels.dropFirst(isWaiting ? 0 : 2).dropLast() }
        guard let kind = labels.last, labels.count > 1 else { return builder.finished(.noSuchName) }
        switch (kind, query.question.type) {
        case ("address", .a):
            guard let address = IPv4Address(labels[0].replacing("-", with: ".")) else {
                return builder.finished(.noSuchName)
            }
            builder.answer(DNSRecordData(.a, address.octets))
        case ("address", .srv) where labels.count == 3 && !isWaiting:
            guard let target = ProxyTarget(dialed: "\(labels[1]).:\(labels[0])") else { break }
            answer([target], in: &builder)
        // Route keys come only from the proxy's configuration, never from a client.
        case ("route", .srv) where labels.count > 2, ("path", .srv):
            var (file, seconds) = (ProxyTable.file(ofRoute: labels[0]), defaultTrySeconds)
            var backends: [ProxyTarget]
            if kind == "path" {
                seconds = UInt32(labels[1]) ?? defaultTrySeconds
                // The page for unknown hosts answers `/healthz` with 200, which would open a login gate.
                backends = table(file) ?? [pages.unavailable]
            } else {
                guard let host = Self.host(in: labels, pages, isSecure, challenge, table) else { break }
                (file, backends) = host
            }
            if let asked {
                // The proxy cannot connect to that address, and then sends the response that it has.
                let nobody = ProxyLoopback.retry.target(port: pages.unavailable.port)
                backends = (backends == [pages.redirect] ? nil : otherVersions(file, asked).nonEmpty) ?? [nobody]
            }
            if isWaiting, backends != [hold] { backends = [pages.unavailable] }
            if backends == [hold] { backends[0].port = pages.unavailable.port }
            if backends.isEmpty { backends = [waiting(file, .seconds(seconds)) ?? pages.unavailable] }
            // Without an answer, the proxy itself responds with 503.
            let isPage = backends == [pages.unavailable]
            if kind == "path", labels[labels.count - 2] == "tls", isPage, !isWaiting { break }
            answer(backends, rotatedBy: Int(query.header.id), in: &builder)
        // An address has no AAAA record.
        case ("address", _), ("route", _), ("path", _): break
        default: return builder.finished(.noSuchName)
        }
        return builder.finished()
    }

    /// The file and the targets for the labels of ``name(of:_:)``; nil if they name no host.
    private static func host(
        in labels: [String],
        _ pages: Pages,
        _ isSecure: (String) -> Bool,
        _ challenge: (_ host: String, _ token: String) -> ProxyTarget,
        _ table: (String) -> [ProxyTarget]?
    ) -> (file: String, backends: [ProxyTarget])? {
        let scheme = labels[labels.count - 2]
        let names = labels.dropLast(2).dropFirst(scheme == "challenge" ? 1 : 0)
        guard !(names.first ?? "").hasPrefix(ProxyTable.routePrefix) else { return nil }
        let host = names.joined(separator: ".")
        let wildcard = (["*"] + names.dropFirst()).joined(separator: ".")
        if scheme != "https", isSecure(host) || isSecure(wildcard) && table(host) == nil {
            let token = String(labels[0].dropFirst().dropLast())
            return (host, [scheme == "challenge" ? challenge(host, token) : pages.redirect])
        }
        return table(host).map { (host, $0) } ?? (wildcard, table(wildcard) ?? [pages.unknown])
    }

    /// Adds an SRV record for each target. The priorities differ, because Go's resolver shuffles records of equal priority
    /// (RFC 2782), and round robin needs a stable order.
    ///
    /// - Parameter rotation: If the targets do not all fit, this gives each query a different part of the list.
    private static func answer(_ all: [ProxyTarget], rotatedBy rotation: Int = 0, in builder: inout DNSResponseBuilder)
    {
        let first = all.count > maximumRecords ? rotation % all.count : 0
        let targets = (all[first...] + all[..<first]).prefix(maximumRecords)
        for (priority, target) in targets.enumerated() {
            guard let name = DNSName(Self.target(for: target.address)) else { continue }
            var writer = DNSWriter(capacity: 32)
            for number in [UInt16(priority), 1, target.port] { writer.append(number) }
            writer.append(name.wire)
            builder.answer(DNSRecordData(.srv, writer.bytes))
        }
    }
}
