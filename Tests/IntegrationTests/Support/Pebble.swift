import FoundationEssentials
import StellarTestKit

/// Pebble, the ACME test server of Let's Encrypt, with a DNS server for the names that it validates.
struct Pebble {
    /// The URL of the ACME directory.
    let directory: String
    /// The path of the CA certificate that signed Pebble's own TLS certificate.
    let roots: String
    private let processes: [BackgroundProcess]
    private let cluster: StellarCluster
    private static let hub = "10.77.0.254"

    /// - Parameters:
    ///   - names: The IP address of each DNS name. Other names resolve to the hub, which has no listener.
    ///   - validity: The lifetime of issued certificates, in seconds.
    ///   - isLimited: Whether the server responds slowly and rejects orders until ``endLimit()`` is called.
    ///   - resolver: The address and port of a DNS server to use instead of `names`.
    ///   - program: The ACME server's binary.
    init(
        _ cluster: StellarCluster,
        names: [String: String],
        validity: Int = 90 * 86_400,
        isLimited: Bool = false,
        resolver: String? = nil,
        program: String = "pebble"
    ) async throws {
        let (folder, hub) = (cluster.directory, Self.hub)
        let authority = try await TestAuthority(directory: folder, name: "pebble-ca")
        let own = try await authority.issue("pebble", names: ["IP:\(hub)"], for: .server)
        let settings = """
            {"pebble": {"listenAddress": "\(hub):14000", "managementListenAddress": "\(hub):15000",
                "certificate": "\(own.certificate)", "privateKey": "\(own.key)",
                "certificateValidityPeriod": \(validity), "httpPort": 80, "tlsPort": 443}}
            """
        try TemporaryDirectory.write(settings.utf8, to: "\(folder)/pebble.json")
        func start(_ program: String, _ arguments: [String]) throws -> BackgroundProcess {
            let command = ["--net=/run/netns/\(cluster.hub)", program] + arguments
            // By default Pebble sleeps up to 15 seconds before a validation and rejects 5% of nonces.
            let environment = ["PEBBLE_VA_NOSLEEP": "1", "PEBBLE_WFE_NONCEREJECT": "0"]
            return try BackgroundProcess(
                "nsenter",
                command,
                log: "\(folder)/\(program.split(separator: "/").last ?? "").log",
                environment: environment
            )
        }
        let none = ["-http01", "", "-https01", "", "-tlsalpn01", ""]
        let answers = ["-dns01", "\(hub):8053", "-management", "\(hub):8055", "-defaultIPv4", hub, "-defaultIPv6", ""]
        let limit = ["limit", "\(hub):14001", "https://\(hub):14000", own.certificate, own.key, "\(folder)/unlimited"]
        let front = isLimited ? [try start(await WebApp.program(), limit)] : []
        let dnsServer = resolver ?? "\(hub):8053"
        processes =
            front + [
                try start("pebble-challtestsrv", none + answers),
                try start(program, ["-config", "\(folder)/pebble.json", "-dnsserver", dnsServer]),
            ]
        (directory, roots) = ("https://\(hub):\(isLimited ? 14001 : 14000)/dir", authority.certificate)
        self.cluster = cluster
        let ask = ["--net=/run/netns/\(cluster.hub)", "curl", "-sf", "--cacert", roots, directory]
        try await eventually("pebble answers") { try await ChildProcess.run("nsenter", ask).status == 0 }
        for (name, address) in names { try await point(name, to: address) }
    }

    func point(_ name: String, to address: String) async throws {
        let record = #"{"host": "\#(name)", "addresses": ["\#(address)"]}"#
        for verb in ["clear-a", "add-a"] {
            let command = [
                "--net=/run/netns/\(cluster.hub)", "curl", "-sf", "-d", record, "http://\(Self.hub):8055/\(verb)",
            ]
            try await ChildProcess.check("nsenter", command)
        }
    }

    /// Saves the root certificate of the certificates that Pebble issues.
    func saveIssuerRoot(to path: String) async throws {
        let request = ["curl", "-sf", "--cacert", roots, "-o", path, "https://\(Self.hub):15000/roots/0"]
        try await ChildProcess.check("nsenter", ["--net=/run/netns/\(cluster.hub)"] + request)
    }

    /// Moves a certificate's renewal window (RFC 9773) into the past, as a CA does before a revocation. Needs Pebble 2.10.
    func requestRenewal(of certificate: String) async throws {
        let window = #"{"suggestedWindow": {"start": "2020-01-01T00:00:00Z", "end": "2020-01-02T00:00:00Z"}}"#
        let body = try JSONEncoder().encode(["Certificate": certificate, "ARIResponse": window])
        let request = ["curl", "-sf", "--cacert", roots, "-d", String(decoding: body, as: UTF8.self)]
        let url = "https://\(Self.hub):15000/set-renewal-info/"
        try await ChildProcess.check("nsenter", ["--net=/run/netns/\(cluster.hub)"] + request + [url])
    }

    func endLimit() throws { try TemporaryDirectory.write([], to: "\(cluster.directory)/unlimited") }

    /// The number of certificates issued so far.
    func issued() -> Int {
        let text = (try? String(contentsOfFile: "\(cluster.directory)/pebble.log", encoding: .utf8)) ?? ""
        return text.split(separator: "\n").count { $0.contains("Issued certificate serial") }
    }

    func stop() {
        for process in processes { process.kill() }
    }
}
