import ArgumentParser
import StellarAPI
import StellarPlatform
import StellarRPC

struct Login: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "login",
        abstract: "Log in to a cluster with a login file or token.",
        usage: "sctl login [--name <name>] [--addr <node>] <file>\nsctl login [--name <name>] --addr <node> <token>",
        discussion: """
            Get a login file from 'sctl cluster access grant', or a token from 'sctl cluster token create --role'. \
            sctl saves the login in your home directory and makes it the current context. Later commands connect to \
            the first node that responds. With a file, --addr replaces the addresses in it, for example after the \
            cluster was restored on a new server.

            EXAMPLES:
              sctl login alice.login
              sctl login --name staging staging.login
              sctl login --addr 203.0.113.7 TOKEN
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @Option(
        name: .long,
        help: ArgumentHelp("A name for the context. Use a different name for each cluster.", valueName: "name")
    )
    var name = SavedContext.defaultName

    @Argument(help: "The login file, - for stdin, or a login token.", completion: .file())
    var file: String

    func run() async throws {
        let bytes = try file.hasPrefix(JoinToken.mark) ? await redeem(JoinToken(file)) : readdressed(read())
        guard LoginFile(String(decoding: bytes, as: UTF8.self)) != nil else {
            throw Failure(
                "\(file) is not a login file; create one on a node with: sctl cluster access grant NAME --role ROLE"
            )
        }
        try SavedContext.save(name, bytes)
        let endpoint = try SavedContext.named(name).endpoint()
        let nodes = try await withClient(endpoint) { try await $0.cluster.nodes() }
        report(name, "logged in", "logged in to a cluster of \(nodes.count.nodes)")
    }

    private func readdressed(_ bytes: [UInt8]) throws -> [UInt8] {
        guard let address = try globals.addr.map({ try StellarEndpoint($0).address }) else { return bytes }
        guard case .tcp = address else { throw Failure("a login needs the address of a node: --addr HOST[:PORT]") }
        return Array(LoginFile.text(String(decoding: bytes, as: UTF8.self), movedTo: address).utf8)
    }

    private func read() throws -> [UInt8] {
        do {
            let limit = LoginFile.maximumBytes
            return try file == "-" ? console.readIn(limit) : FileBytes.read(file, limit: limit)
        } catch {
            throw Failure("cannot read \(file): \(error)")
        }
    }

    /// Exchanges a token for a login file. The token is sent only after the node's CA has been checked against it.
    private func redeem(_ token: JoinToken) async throws -> [UInt8] {
        guard let node = try globals.addr.map({ try StellarEndpoint($0) }), case .tcp = node.address else {
            throw Failure("a token needs the address of a node: sctl login --addr HOST TOKEN")
        }
        let announced = try await withClient(node.with(.init(skipVerification: true))) {
            try await $0.access.authority()
        }
        let authority = CertificateAuthority(announced: announced)
        guard token.isFor(authority) else { throw Failure("this token is for a different cluster than \(node)") }
        let path = try SavedContext.temporaryFile(Array(authority.certificate.utf8), for: name)
        defer { unlink(path) }
        let verified = node.with(.init(trustRoots: .file(path), serverURI: AccessIdentity.scheme))
        var login = try await withClient(verified) { try await $0.access.login(token: token.text) }
        // Put the address that we used first. A node behind NAT does not know its external address.
        login.addresses = ["\(node.address)"] + login.addresses.filter { $0 != "\(node.address)" }
        return Array(LoginFile.text(login).utf8)
    }
}

struct Logout: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "logout",
        abstract: "Remove the current context from this machine."
    )

    func run() throws {
        guard let context = SavedContext.current() else { throw Failure("you are not logged in") }
        try context.remove()
        Console.current.print("logged out")
    }
}
