package import StellarCore
import StellarState

extension CaddyConfiguration {
    /// The part of the configuration that depends on apps. Caddy must reload when it changes.
    package struct Apps: Sendable, Hashable {
        /// Hosts with custom settings, in matching order.
        package var hosts: [Host] = []
        /// Hosts that get a certificate from the cluster's own CA.
        var internalHosts: [String] = []
        /// Certificates supplied by users.
        package var certificates: [KeyPair] = []
        var isolation = CertificateIsolation()
    }

    package struct Host: Sendable, Hashable {
        package var name: String
        /// Whether HTTP requests are redirected to HTTPS.
        var isSecure = false
        /// In matching order.
        package var routes: [Route] = []

        /// Whether the path of a request can decide if it needs a password. A login gate may have its own rules for paths.
        var restrictsAccessByPath: Bool {
            routes.contains { !$0.place.path.isEmpty } && routes.contains(where: \.restrictsAccess)
                || routes.contains { $0.options?.forwardAuth != nil }
        }
    }

    package struct Route: Sendable, Hashable {
        var place: ProxyPlace
        /// Nil if Caddy rejects the settings. The route then answers 503.
        package var options: Endpoint.HTTP?
        /// ``Endpoint/HTTP/directives``, converted to Caddy routes.
        var directives: JSONNode?
        var isDashboard = false

        var restrictsAccess: Bool { options?.restrictsAccess ?? true }
    }

    /// A certificate chain and its private key, in PEM. The daemon reads the files, because Caddy's user usually cannot.
    package struct KeyPair: Sendable, Hashable {
        package var certificate: String
        package var key: String

        package var json: JSONNode {
            .dictionary([("certificate", .text(certificate)), ("key", .text(key)), ("tags", .texts([tag]))])
        }
    }
}

extension CaddyConfiguration.Apps {
    /// - Parameters:
    ///   - keyPairs: the usable certificates. A host whose certificate is missing here gets one from the cluster's own CA.
    ///   - directives: the valid directives, converted to Caddy routes.
    ///   - rejected: the apps whose settings must be left out.
    init(
        _ proxied: ProxyRoutes,
        keyPairs: [Endpoint.HTTP.Certificate: CaddyConfiguration.KeyPair] = [:],
        directives: [[String]: JSONNode] = [:],
        rejected: Set<String> = []
    ) {
        self.init()
        let secure = proxied.secure
        func isRejected(_ host: String) -> Bool { proxied.holders[host].map(rejected.contains) ?? false }
        for (place, options) in proxied.listed {
            if hosts.last?.name != place.host {
                hosts.append(.init(name: place.host, isSecure: secure.contains(place.host)))
            }
            var route = CaddyConfiguration.Route(place: place, isDashboard: proxied.routes[place]?.isDashboard == true)
            if !isRejected(place.host), options.directives.isEmpty || directives[options.directives] != nil {
                route.options = options
                route.directives = directives[options.directives]
            }
            hosts[hosts.count - 1].routes.append(route)
        }
        let sources = proxied.certificates
        for host in secure.sorted() where !isRejected(host) {
            if let pair = sources[host].flatMap({ keyPairs[$0] }) {
                if !certificates.contains(pair) { certificates.append(pair) }
            } else if sources[host] != nil || Self.isDeepPrivateName(host) {
                internalHosts.append(host)
            }
        }
        isolation = CertificateIsolation(
            proxied,
            supplied: sources.filter { !isRejected($0.key) }.compactMapValues { keyPairs[$0] }
        )
    }

    private static func isDeepPrivateName(_ host: String) -> Bool {
        PrivateDomain.contains(host) && host.utf8.count { $0 == UInt8(ascii: ".") } > CaddyConfiguration.privateDepth
    }

    /// The hosts whose password or directives are not in effect while Caddy runs with `loaded` instead of this value.
    func unprotectedHosts(in loaded: Self) -> Set<String> {
        let active = Set(loaded.hosts.flatMap(\.routes))
        let missing = hosts.flatMap(\.routes).filter { $0.restrictsAccess && !active.contains($0) }
        return Set(missing.map(\.place.host))
    }
}
