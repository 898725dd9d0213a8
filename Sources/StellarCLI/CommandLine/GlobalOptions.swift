import ArgumentParser
import StellarAPI
import StellarPlatform

/// The options that every command takes, before or after its name.
struct GlobalOptions: ParsableArguments {
    @Option(
        name: [.long, .customShort("a")],
        help: ArgumentHelp(
            "The daemon: HOST:PORT, unix:///PATH or ssh://[USER@]HOST. (env: STELLAR_ADDR, default: this machine's daemon, or the context)",
            valueName: "address"
        )
    )
    var addr: String?

    @Option(name: .long, help: ArgumentHelp("The cluster, by its name in 'context list'.", valueName: "name"))
    var context: String?

    @Option(
        name: [.long, .customShort("c")],
        help: ArgumentHelp(
            "PEM file. Alone: the certificates that the daemon's is verified with. With --key: the client's own.",
            valueName: "file"
        ),
        completion: .file()
    )
    var cert: String?

    @Option(
        name: [.long, .customShort("k")],
        help: ArgumentHelp("PEM file: the key of --cert.", valueName: "file"),
        completion: .file()
    )
    var key: String?

    @Option(
        name: .long,
        help: ArgumentHelp(
            "PEM file: the certificates that the daemon's is verified with, instead of the system's.",
            valueName: "file"
        ),
        completion: .file()
    )
    var ca: String?

    @Flag(name: .long, help: "Use TLS but accept any certificate. Only for debugging.")
    var skipVerify = false

    @Option(
        name: [.customLong("output"), .customShort("o")],
        help: ArgumentHelp("table, wide, json, yaml or name.", valueName: "format")
    )
    var style: OutputStyle = .table

    /// The format that a command should produce. ``OutputStyle/printing(to:quiet:)`` converts JSON to other styles.
    var output: OutputFormat { style == .table || style == .wide ? .table : .json }

    @Flag(name: [.long, .customShort("q")], help: "Print results and errors, and nothing else.")
    var quiet = false

    @Flag(name: [.long, .customShort("D")], help: "Log what the connection does, on stderr.")
    var debug = false

    /// Returns the daemon to connect to, based on the options and the environment.
    ///
    /// - Throws: `Failure` if the options conflict or the address is invalid.
    func endpoint() throws -> StellarEndpoint {
        guard addr == nil || context == nil else { throw Failure("--addr and --context both name a cluster; keep one") }
        if addr == nil, let name = context ?? environmentVariable("STELLAR_CONTEXT") { return try .context(name) }
        let tls = ClientTLS(certificate: cert, key: key, authorities: ca, skipVerification: skipVerify)
        do throws(ClientTLS.Problem) {
            _ = try tls.configuration()
        } catch {
            switch error {
            case .keyAlone: throw Failure("--key needs the certificate it belongs to; give it with --cert")
            case .keyMissing: throw Failure("--cert next to --ca is the client's own; give its key with --key")
            }
        }
        let given = addr ?? environmentVariable("STELLAR_ADDR") ?? StellarEndpoint.socket
        // Use the saved context only if there is no address and no TLS option. TLS options imply the default address.
        guard given != nil || tls != ClientTLS() else { return try .standard() }
        do {
            return try .known(given ?? StellarEndpoint.defaultAddress, tls: tls)
        } catch {
            throw Failure("--addr \(error)")
        }
    }
}

/// The formats that commands produce directly. The other output styles are derived from these.
enum OutputFormat {
    case table
    case json
}
