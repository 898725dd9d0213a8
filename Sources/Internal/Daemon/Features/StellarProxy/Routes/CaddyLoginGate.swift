import StellarCore
import StellarNet
import StellarState

/// The Caddy handler that asks a service to approve each request.
///
/// Only a 2xx status lets the request continue. Any other response goes to the visitor, and an error ends the request.
struct CaddyLoginGate {
    /// Shorter than the timeout of a deploy's URL check, which then reports the 504.
    private static let timeout = Duration.seconds(20)

    var configuration: CaddyConfiguration
    var place: ProxyPlace
    var gate: Endpoint.HTTP.ForwardAuth

    var handler: JSONNode {
        let name = ProxyNames.name(ofRoute: place.key(of: gate))
        var proxy = CaddyReverseProxy(configuration: configuration, name: name)
        // Both handlers of a request keep the address to dial in one variable. A spare connection that is opened late could
        // therefore lead to the app, whose 200 would approve a later request.
        proxy.reusesConnections = false
        proxy.options.timeouts = Self.timeout
        proxy.options.proxyUpstreamHeaders = [
            "X-Forwarded-Method": "{http.request.method}", "X-Forwarded-Uri": "{http.request.uri}",
            // Gates choose their rules by this header, and a trusted proxy may pass on the visitor's value.
            "X-Forwarded-Host": "{http.request.hostport}",
        ]
        // Some gates prefer `X-Original-URL` to the headers above.
        proxy.removedHeaders = ["X-Original-*", "Connection", "Upgrade", "Expect"]
        // Without a `?`, Caddy would append the visitor's query, from which some gates read their rules.
        proxy.fixedURI = gate.path.contains("?") ? gate.path : gate.path + "?"
        // Caddy continues with the request only if there is at least one route.
        let approved = [JSONNode.route([.handler("vars")])] + copyHeaders
        proxy.responseHandlers = [CaddyPages.raiseUnavailable, .onResponse(status: [2], approved)]
        return proxy.handler
    }

    private var copyHeaders: [JSONNode] {
        guard !gate.copiedHeaders.isEmpty else { return [] }
        // The placeholders use Go's capitalization.
        let names = gate.copiedHeaders.map { name in
            name.split(separator: "-", omittingEmptySubsequences: false)
                .map { "\($0.prefix(1).uppercased())\($0.dropFirst().lowercased())" }.joined(separator: "-")
        }
        let remove = JSONNode.requestHeaders([("delete", .texts(names)), CaddyClientHeaders.keeping(names)])
        let copies = names.map { name -> JSONNode in
            let value = "{http.reverse_proxy.header.\(name)}"
            // For a missing header, Caddy would send the placeholder itself (caddy#6610). 2.6 matches it as `<nil>`.
            let isMissing = JSONNode.variable(value, is: "", "<nil>")
            return .route([.requestHeaders([("set", .headers([name: value]))])], match: .not(isMissing))
        }
        return [.route([remove])] + copies
    }
}
