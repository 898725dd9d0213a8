import StellarCore
import StellarState

/// The Caddy routes that refuse clients outside an endpoint's allowed networks.
struct CaddyClientFilter {
    var configuration: CaddyConfiguration
    /// The routes that answer a refused client.
    var refusal = [CaddyPages.forbidden]

    /// Matches a single label, a name in a ``PrivateDomain``, or a private IPv4 address.
    private static let hasPrivateHost: JSONNode = {
        let domains = PrivateDomain.all.map { $0.replacing(".", with: #"\."#) }.joined(separator: "|")
        let address = #"(?:10|127|192\.168|172\.(?:1[6-9]|2\d|3[01])|100\.(?:6[4-9]|[7-9]\d|1[01]\d|12[0-7]))\.[\d.]+"#
        // Caddy would store every capturing group of every request.
        return .header("Host", matching: #"(?i)^(?:[^.]+|.*\.(?:\#(domains))|\#(address))(?::\d*)?$"#)
    }()

    /// - Parameter networks: ``Endpoint/HTTP/allowedNetworks``.
    func route(allowing networks: [String]) -> JSONNode {
        guard networks.isEmpty else { return .route([.subroute(routes(allowing: networks))]) }
        return .route([.subroute(routes(allowing: HTTPAccess.privateNetworks))], match: Self.hasPrivateHost)
    }

    private func routes(allowing networks: [String]) -> [JSONNode] {
        let proxies = configuration.trustedProxies
        guard !configuration.version.resolvesClientAddress else {
            return [refuse(.not(address("client_ip", networks)))]
        }
        let direct = refuse(.not(address("remote_ip", networks)))
        guard !proxies.isEmpty else { return [direct] }
        let isForwarded: JSONNode = .dictionary([
            ("remote_ip", .dictionary([("ranges", .texts(proxies))])), ("header", .headers([Self.header: "*"])),
        ])
        return [
            .route([.subroute([direct])], match: .not(isForwarded)),
            .route([.subroute(forwardedRoutes(allowing: networks))], match: isForwarded),
        ]
    }

    private static let header = "X-Forwarded-For"

    /// Before 2.8, Caddy can match only the first address of the header, which the client chooses. So these routes cut the
    /// header down to its last address for the check. If that is another proxy, the client is unknown and is refused.
    private func forwardedRoutes(allowing networks: [String]) -> [JSONNode] {
        guard !Set(networks).isSuperset(of: ["0.0.0.0/0", "::/0"]) else { return [] }
        func change(_ operation: String, _ value: JSONNode) -> JSONNode {
            .handler("headers", [("request", .dictionary([(operation, .dictionary([(Self.header, .list([value]))]))]))])
        }
        // The placeholder joins repeated headers into one.
        let save = JSONNode.handler("vars", [("forwarded", .text("{http.request.header.\(Self.header)}"))])
        let restore = change("set", .text("{http.vars.forwarded}"))
        let keepLast = change("replace", .dictionary([("search_regexp", .text("^.*,")), ("replace", .text(""))]))
        return [
            .route([save, restore, keepLast]),
            refuse(.not(address("remote_ip", networks, isForwarded: true))),
            refuse(address("remote_ip", configuration.trustedProxies, isForwarded: true)),
            .route([restore]),
        ]
    }

    private func refuse(_ matcher: JSONNode) -> JSONNode { .route([.subroute(refusal)], match: matcher) }

    private func address(_ matcher: String, _ ranges: [String], isForwarded: Bool = false) -> JSONNode {
        let forwarded: [(String, JSONNode)] = isForwarded ? [("forwarded", .flag(true))] : []
        return .dictionary([(matcher, .dictionary([("ranges", .texts(ranges))] + forwarded))])
    }
}
