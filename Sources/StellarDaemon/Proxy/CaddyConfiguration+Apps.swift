import Glibc
import StellarCore

extension CaddyConfiguration.Apps {
    /// A certificate that this node cannot use is left out: Caddy would refuse the whole configuration. Its host gets one of the
    /// node's own authority instead.
    ///
    /// - Parameters:
    ///   - unusable: files that Caddy refuses.
    ///   - directives: as Caddy's routes, where it takes them.
    init(
        _ proxied: ProxyRoutes,
        without unusable: Set<CaddyConfiguration.CertificateFiles> = [],
        directives: [[String]: JSONNode] = [:]
    ) {
        let secure = proxied.secure
        routes = proxied.listed.map { place, options in
            .init(
                place: place,
                options: options,
                isSecure: secure.contains(place.host),
                directives: directives[options.directives]
            )
        }
        internalHosts = secure.subtracting(proxied.certificates.keys).sorted().filter { host in
            PrivateDomain.contains(host)
                && host.utf8.count { $0 == UInt8(ascii: ".") } > CaddyConfiguration.privateDepth
        }
        for (host, source) in proxied.certificates.sorted(by: { $0.key < $1.key }) {
            guard let files = CaddyConfiguration.CertificateFiles(source), !unusable.contains(files) else {
                internalHosts.append(host)
                continue
            }
            if !certificates.contains(files) { certificates.append(files) }
        }
    }

    /// Why this node cannot use one of the certificates; nil if it can use all of them.
    static func problem(
        _ proxied: ProxyRoutes,
        _ unusable: [CaddyConfiguration.CertificateFiles: String] = [:]
    ) -> String? {
        for (host, source) in proxied.certificates.sorted(by: { $0.key < $1.key }) {
            guard case .files(let certificate, let key) = source else { continue }
            guard let files = CaddyConfiguration.CertificateFiles(source) else {
                return
                    "\(host) has no certificate: this node cannot read \(certificate) and \(key); copy them to all nodes"
            }
            if let reason = unusable[files] { return "\(host) has no certificate: \(reason)" }
        }
        return nil
    }
}

extension CaddyConfiguration.CertificateFiles {
    /// nil where it is not from files, or one of them is not there.
    init?(_ source: Endpoint.HTTP.Certificate) {
        guard case .files(let certificate, let key) = source else { return nil }
        var latest: Int64 = 0
        for path in [certificate, key] {
            var status = stat()
            guard access(path, R_OK) == 0, stat(path, &status) == 0 else { return nil }
            latest = max(latest, Int64(status.st_mtim.tv_sec))
        }
        self.init(certificate: certificate, key: key, changed: latest)
    }
}
