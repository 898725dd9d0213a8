import ArgumentParser
import StellarAPI
import StellarPlatform

struct ProxyAddCert: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "add-cert",
        abstract: "Give all nodes a certificate of yours, or its successor.",
        usage: "sctl [global options] proxy add-cert <host> <file> ...",
        discussion: """
            Endpoints of the host with "tls": true use it instead of an ordered one. Nobody renews it for you.

              sctl proxy add-cert www.example.org fullchain.pem privkey.pem
              sctl proxy add-cert '*.example.org' both.pem
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Argument(help: "The host name, or a wildcard.")
    var host: String

    @Argument(
        help: ArgumentHelp("The certificate, its chain and its key, in PEM.", valueName: "file"),
        completion: .file()
    )
    var files: [String]

    func run() async throws {
        let texts = try files.map { path in
            guard let text = try? String(contentsOfFile: path, encoding: .utf8) else {
                throw Failure("cannot read \(path); it must be a file in PEM")
            }
            return text
        }
        try await withClient { try await $0.proxy.setCertificate(texts.joined(separator: "\n"), for: host) }
    }
}

struct ProxyDeleteCert: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "delete-cert",
        abstract: "Delete a certificate that was added; the proxy orders one instead.",
        usage: "sctl [global options] proxy delete-cert <host>"
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Argument(help: "The host name, as 'proxy add-cert' had it.")
    var host: String

    func run() async throws { try await withClient { try await $0.proxy.setCertificate(nil, for: host) } }
}
