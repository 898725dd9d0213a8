import ArgumentParser
import StellarAPI
import StellarCore
import StellarPlatform
import SwiftProtobuf

struct ProxyGroup: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "proxy",
        abstract: "Inspect the HTTP proxy and manage its certificates.",
        discussion: """
            Every node runs its own proxy. These commands use the contacted node's proxy, except for add-cert and \
            delete-cert, which apply to all nodes.
            """,
        subcommands: [
            ProxyList.self, ProxyLogs.self, ProxyAddCert.self, ProxyDeleteCert.self,
            ProxyConfig.self,
        ]
    )
}

struct ProxyList: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "list",
        abstract: "List host names and check the replicas behind them.",
        usage: "sctl [global options] proxy list [--status | --certs]",
        discussion: "The contacted node connects to each replica, and reports the latency or the error."
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Flag(help: "Show the proxy's state and ports, and the app of each host name, instead.")
    var status = false

    @Flag(help: "List the TLS certificates instead, with their issuers, expiry times and problems.")
    var certs = false

    func run() async throws {
        if certs { return try await listCertificates() }
        if status {
            let state = try await withClient { try await $0.proxy.status() }
            return render(state) { Self.text(state) }
        }
        let backends = try await withClient { try await $0.proxy.backends() }
        render(backends) { Self.table(backends) }
    }

    static func table(_ backends: [ProxyBackend]) -> String {
        var table = Table("HOST", "UPSTREAMS")
        for backend in backends {
            let upstreams = backend.upstreams.map { upstream in
                let latency = upstream.latency.duration
                let state = upstream.isUp ? "up: \(GoDuration.format(latency))" : upstream.status
                let requests = upstream.requests == 0 ? "" : ", \(upstream.requests) in flight"
                return "\(upstream.address) (\(state)\(requests))"
            }
            table.add(backend.host, upstreams.isEmpty ? "no ready replicas" : upstreams.joined(separator: ", "))
        }
        return table.text
    }

    static func text(_ status: ProxyStatusResponse) -> String {
        let state =
            switch status.proxyState {
            case .running?:
                "is running on ports \(status.httpPort) and \(status.httpsPort) (Caddy \(status.caddyVersion), process \(status.pid))"
            case .unused?: "is not running: no app has an http endpoint"
            case .failed?, nil: "is not running: \(status.reason.singleLine)"
            }
        var table = Table("HOST", "APP", "TLS", "REPLICAS")
        for host in status.hosts { table.add(host.name, host.app, host.tls ? "yes" : "no", "\(host.replicas)") }
        let problem =
            status.proxyState == .running && !status.reason.isEmpty ? "Problem: \(status.reason.singleLine)\n" : ""
        return "The proxy \(state).\n" + problem + (status.hosts.isEmpty ? "" : "\n\(table.text)")
    }

    private func listCertificates() async throws {
        let certificates = try await withClient { try await $0.proxy.certificates() }
        render(certificates) { Self.table(certificates, now: Int64(time(nil))) }
        if certificates.contains(where: { !$0.hasExpiresAt && $0.problem.isEmpty }) {
            console.note(
                "A missing certificate may still be on order. To see the errors of all nodes: \(Remedy("cluster", "health"))"
            )
        }
    }

    /// Formats the certificate table. `now` is in seconds since 1970.
    static func table(_ certificates: [ProxyCertificate], now: Int64) -> String {
        var table = Table("HOST", "EXPIRES", "ISSUER", "PROBLEM")
        for certificate in certificates {
            table.add(
                certificate.host,
                certificate.hasExpiresAt ? expiry(certificate.expiresAt.seconds, now: now) : "none yet",
                certificate.issuer,
                certificate.problem
            )
        }
        return table.text
    }
}

struct ProxyConfig: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "config",
        abstract: "Print the proxy's Caddy configuration as JSON.",
        usage: "sctl [global options] proxy config",
        shouldDisplay: false
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    func run() async throws {
        let text = try await withClient { try await $0.proxy.configuration() }
        let node = try JSONReader.read(Array(text.utf8), maximumSize: .max)
        console.writeOut(node.text(indented: true) + "\n")
    }
}
