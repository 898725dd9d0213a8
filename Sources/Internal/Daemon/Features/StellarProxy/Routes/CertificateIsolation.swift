import StellarCore
import StellarPlatform
import StellarRPC
import StellarState

/// The hosts that need their own TLS settings, because Caddy would otherwise apply those of another app.
///
/// Caddy serves any certificate in its cache that matches a name, preferring an exact match. If none does, it uses the first
/// policy that matches. Hosts without such an overlap are not listed, so that adding them needs no reload.
struct CertificateIsolation: Sendable, Hashable {
    /// Hosts that use the public CA, although the wildcard above them does not.
    var publicHosts: Set<String> = []
    /// Hosts that another app's wildcard certificate matches. Caddy would never load their certificates on demand.
    var preloadedHosts: Set<String> = []
    /// For each host that several supplied certificates match, the tag of its own.
    var tags: [String: String] = [:]
    /// The overlaps that Caddy cannot separate: for each host, the app whose certificate lists that very name.
    var conflicts: [String: String] = [:]
}

extension CertificateIsolation {
    /// - Parameter supplied: The certificates from users, by host.
    init(_ routes: ProxyRoutes, supplied: [String: CaddyConfiguration.KeyPair]) {
        let certificates = Dictionary(grouping: supplied.keys.sorted()) { supplied[$0] }.map { pair, hosts in
            (
                tag: pair?.tag, hosts: Set(hosts), apps: Set(hosts.compactMap { routes.holders[$0] }),
                names: pair.flatMap { Certificate(pem: $0.certificate)?.hostNames } ?? []
            )
        }
        for host in routes.secure {
            let matching = certificates.filter {
                !$0.names.isDisjoint(with: [host, ProxyPlace.wildcard(above: host)])
            }
            let own = matching.first { $0.hosts.contains(host) }?.tag
            let foreign = matching.filter { $0.tag != own && !$0.apps.contains(routes.holders[host] ?? "") }
            guard !foreign.isEmpty else { continue }
            if let own, !host.hasPrefix("*") {
                tags[host] = own
            } else if let app = foreign.filter({ $0.names.contains(host) }).flatMap(\.apps).min() {
                conflicts[host] = app
            } else {
                preloadedHosts.insert(host)
            }
        }
        publicHosts = routes.publicExceptions.subtracting(preloadedHosts)
    }

    /// Caddy's `tls_connection_policies`.
    var connectionPolicies: JSONNode {
        let selections: [JSONNode] = tags.sorted(by: <).map { host, tag in
            .dictionary([
                ("match", .dictionary([("sni", .texts([host]))])),
                ("certificate_selection", .dictionary([("any_tag", .texts([tag]))])),
            ])
        }
        return .list(selections + [.dictionary([])])
    }

    /// Explains a conflict that `earlier` does not have; nil if there is none.
    func conflict(since earlier: Self) -> String? {
        conflicts.filter { earlier.conflicts[$0.key] == nil }.min(by: <).map { host, app in
            "the certificate of the app \(app) also lists \(host), so the proxy would use it for another app. "
                + "Use a certificate without that name, or use it for both apps: \(Remedy("proxy", "add-cert", host, "CERT", "KEY"))"
        }
    }
}

extension CaddyConfiguration.KeyPair {
    /// Identifies the certificate in Caddy's cache, which outlives a reload.
    var tag: String { Certificate(pem: certificate)?.fingerprint.hexadecimal ?? "" }
}
