import ArgumentParser
import StellarAPI
import StellarCore
import StellarPlatform

struct ProxyAddCert: Verb {
    /// Far more than a node accepts, so that its error names the real limit.
    private static let maximumBytes: Int = 1 << 20

    static let configuration = CommandConfiguration.verb(
        commandName: "add-cert",
        abstract: "Upload your own TLS certificate to all nodes.",
        usage: "sctl [global options] proxy add-cert <host> <file> ...",
        discussion: """
            Endpoints with this host name and "tls": true use your certificate instead of an automatic one. Stellar \
            does not renew it, so run this command again before it expires.

            EXAMPLES:
              sctl proxy add-cert www.example.org fullchain.pem privkey.pem
              sctl proxy add-cert '*.example.org' both.pem
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Argument(help: "The host name, or a wildcard such as '*.example.org'.")
    var host: String

    @Argument(
        help: ArgumentHelp(
            "One or more PEM files with the certificate, its chain and its private key.",
            valueName: "file"
        ),
        completion: .file()
    )
    var files: [String]

    func run() async throws {
        let texts = try files.map { path in
            guard let text = try? TextFile(FileBytes.read(path, limit: Self.maximumBytes)).validated() else {
                throw Failure("cannot read \(path); it must be a readable PEM file")
            }
            return String(decoding: text, as: UTF8.self)
        }
        try await withClient { try await $0.proxy.setCertificate(texts.joined(separator: "\n"), for: host) }
    }
}

struct ProxyDeleteCert: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "delete-cert",
        abstract: "Remove an uploaded TLS certificate.",
        usage: "sctl [global options] proxy delete-cert <host>",
        discussion: """
            The proxy goes back to obtaining a certificate for the host name automatically.

            EXAMPLES:
              sctl proxy delete-cert www.example.org
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Argument(help: "The host name that you passed to 'sctl proxy add-cert'.")
    var host: String

    func run() async throws { try await withClient { try await $0.proxy.setCertificate(nil, for: host) } }
}
