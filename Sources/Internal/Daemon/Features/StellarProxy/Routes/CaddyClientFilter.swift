import StellarCore
import StellarNet
import StellarState

/// The Caddy routes that refuse clients outside an endpoint's allowed networks. The ``VisitorList`` decides for containers.
struct CaddyClientFilter {
    var configuration: CaddyConfiguration
    /// The route to protect; nil for the one that serves all hosts without custom settings.
    var place: ProxyPlace?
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
        guard networks.isEmpty else { return .route([.subroute(admittingPeers.routes(allowing: networks))]) }
        let checks: [JSONNode] = routes(allowing: HTTPAccess.privateNetworks) + [containerCheck]
        return .route([.subroute(checks)], match: Self.hasPrivateHost)
    }

    // MARK: Containers

    private var routeName: String? { place.map { ProxyTable.file(ofRoute: $0.key) } }

    /// A copy that does not refuse the containers on the service's networks, unless they pass on another visitor's request.
    private var admittingPeers: CaddyClientFilter {
        guard let routeName else { return self }
        let isPeer: JSONNode = .dictionary([
            Self.file("\(VisitorList.allowLists)/\(routeName)/\(Self.client)"),
            ("not", .list([CaddyClientHeaders.isRelayed])),
        ])
        var filter: CaddyClientFilter = self
        filter.refusal = [refuse(.not(isPeer))]
        return filter
    }

    /// Refuses the containers that do not count as private visitors. A trusted proxy is judged by its own visitor's address.
    private var containerCheck: JSONNode {
        var checks: [JSONNode] = routeName.map { [refuse(.not(.dictionary([Self.hasClient(in: $0)])))] } ?? hostChecks
        if !configuration.trustedProxies.isEmpty { checks = [.route([.subroute(checks)], match: .not(isForwarded))] }
        return .route([.subroute(checks)], match: .dictionary([Self.file("\(VisitorList.containers)/\(Self.client)")]))
    }

    /// Tests the list of the request's host, or else that of its wildcard. A name with capital letters finds neither, so that it
    /// cannot get the wildcard's list in place of its own.
    private var hostChecks: [JSONNode] {
        let host: String = "{http.request.host}"
        let parent: JSONNode = .dictionary([
            ("input_regexp", .text(#"^[a-z0-9_-]+(\..+)$"#)), ("outputs", .texts(["${1}"])),
        ])
        let setParent: JSONNode = .handler(
            "map",
            [
                ("source", .text(host)), ("destinations", .texts(["{parent_domain}"])), ("mappings", .list([parent])),
                ("defaults", .texts(["="])),
            ]
        )
        let hasOwnList: JSONNode = .dictionary([Self.file("\(VisitorList.privateNames)/\(host)/")])
        let admitted: [JSONNode] = [
            .dictionary([Self.hasClient(in: host)]),
            .dictionary([Self.hasClient(in: "{parent_domain}"), ("not", .list([hasOwnList]))]),
        ]
        return [.route([setParent]), refuse(.dictionary([("not", .list(admitted))]))]
    }

    private static func hasClient(in list: String) -> (String, JSONNode) {
        file("\(VisitorList.privateNames)/\(list)/\(client)")
    }

    private static let client: String = "{http.request.remote.host}"

    /// The matcher for an entry of the ``VisitorList``.
    private static func file(_ path: String) -> (String, JSONNode) {
        let root: JSONNode = .text("\(CaddyUser.statePath)/\(VisitorFiles.name)")
        return ("file", .dictionary([("root", root), ("try_files", .texts(["/\(path)"]))]))
    }

    // MARK: Addresses

    private var isForwarded: JSONNode {
        .dictionary([
            ("remote_ip", .dictionary([("ranges", .texts(configuration.trustedProxies))])),
            ("header", .headers([Self.header: "*"])),
        ])
    }

    private func routes(allowing networks: [String]) -> [JSONNode] {
        guard !configuration.version.resolvesClientAddress else {
            return [refuse(.not(address("client_ip", networks)))]
        }
        let direct = refuse(.not(address("remote_ip", networks)))
        guard !configuration.trustedProxies.isEmpty else { return [direct] }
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
