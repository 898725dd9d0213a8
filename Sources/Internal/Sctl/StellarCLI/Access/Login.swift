import ArgumentParser
import StellarAPI
import StellarCore
import StellarPlatform
import StellarRPC
import SwiftProtobuf

struct Login: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "login",
        abstract: "Log in to a cluster with a login file.",
        usage: "sctl login [--name <name>] [--addr <node>] <file>",
        discussion: """
            Get a login file from 'sctl access grant'. sctl saves the login in your home directory and makes \
            it the current context. Later commands connect to any node that responds, and learn the addresses of new \
            nodes. --addr or STELLAR_ADDR replaces the addresses in the file, for example after the cluster was \
            restored on a new server. A failed login does not change the saved contexts.

            EXAMPLES:
              sctl login alice.login
              sctl login --name staging staging.login
              sctl login --addr 203.0.113.7 alice.login
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @Option(
        name: .long,
        help: ArgumentHelp("A name for the context. Use a different name for each cluster.", valueName: "name")
    )
    var name = SavedContext.defaultName

    @Argument(help: "The login file, or - for stdin.", completion: .file())
    var file: String

    func run() async throws {
        let bytes = try readdressed(read())
        guard let login = LoginFile(String(decoding: bytes, as: UTF8.self)) else {
            throw Failure(
                "\(file) is not a login file; create one on a node with: \(Remedy("access", "grant", "NAME", "--role", "ROLE"))"
            )
        }
        // Saving may replace the only copy of another login's key, so test the new login first.
        let path = try SavedContext.temporaryFile(bytes, for: name)
        defer { unlink(path) }
        let endpoint = StellarEndpoint.of(login, path: path)
        do {
            let (listing, source) = try await withClient(endpoint) {
                (try await $0.access.addresses(), $0.rpc.address.description)
            }
            try SavedContext.save(name, bytes)
            try SavedContext.named(name).learn(listing, from: source)
            report(name, "logged_in", "logged in to a cluster of \(listing.nodes.count.nodes)")
        } catch let error as StellarError
            where error.code == .unavailable && error.connectionFailure == .noNode && givenAddress == nil
            && replacesNoOther(bytes)
        {
            // A CI secret can outlive all the servers in it. The deploy may still find the cluster.
            if SavedContext.all().isEmpty { try SavedContext.save(name, bytes) }
            console.note("Warning: \(error)".singleLine)
            report(
                name,
                "saved",
                "saved the login without testing it; \(Remedy("deploy")) also tries the project's domains"
            )
        } catch {
            throw Failure(error, endpoint: endpoint)
        }
    }

    /// Whether this machine has no context, or already uses this login.
    private func replacesNoOther(_ bytes: [UInt8]) -> Bool {
        guard let current = SavedContext.current() else { return SavedContext.all().isEmpty }
        return current.name == name && (try? FileBytes.read(current.path, limit: LoginFile.maximumBytes)) == bytes
    }

    /// A socket or an SSH address in the environment is meant for other commands.
    private var givenAddress: String? {
        globals.addr ?? environmentVariable("STELLAR_ADDR").flatMap { $0.contains("/") ? nil : $0 }
    }

    private func readdressed(_ bytes: [UInt8]) throws -> [UInt8] {
        guard let address = try givenAddress.map({ try StellarEndpoint($0).address }) else { return bytes }
        guard case .tcp = address else { throw Failure("a login needs the address of a node: --addr HOST[:PORT]") }
        return Array(LoginFile.text(String(decoding: bytes, as: UTF8.self), movedTo: address).utf8)
    }

    private func read() throws -> [UInt8] {
        do {
            let limit = LoginFile.maximumBytes
            return TextFile(try file == "-" ? console.readIn(limit) : FileBytes.read(file, limit: limit)).bytes
        } catch {
            throw Failure("cannot read \(file): \(error)")
        }
    }
}
