import ArgumentParser
import StellarAPI
import StellarCore
import StellarPlatform
import SwiftProtobuf

struct ClusterAccessGroup: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "access",
        abstract: "Who may use the cluster from elsewhere.",
        discussion: "Root on a node may do everything there, and needs none of this.",
        subcommands: [ClusterAccessGrant.self, ClusterAccessList.self, ClusterAccessRevoke.self, ClusterAccessCA.self]
    )
}

struct ClusterAccessGrant: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "grant",
        abstract: "Print the login file of a person or a program, for 'sctl login'.",
        usage:
            "sctl [global options] cluster access grant <name> --role <role> [--apps <pattern>] [--ttl <duration>] > alice.login",
        discussion: """
            Roles: view reads everything but environments and keys; deploy also changes apps, within what cannot make it \
            root on a node; admin may do everything.
            """
    )

    enum Role: String, ExpressibleByArgument, CaseIterable {
        case admin
        case deploy
        case view
    }

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @Argument(help: "For logs and lists, such as alice or ci.") var name: String
    @Option(help: "admin, deploy or view") var role: Role
    @Option(help: ArgumentHelp("Limit it to these apps, such as 'shop-*'; repeat it for more.", valueName: "pattern"))
    var apps: [String] = []
    @Option(help: ArgumentHelp("How long it is valid (default: 365d).", valueName: "duration")) var ttl: String?

    @Flag(help: "Print a bearer token for the HTTP API and Prometheus, instead of a login file.") var token = false

    func validate() throws { _ = try lifetime(ttl) }

    func run() async throws {
        let lifetime = try lifetime(ttl)
        let response = try await withClient { client in
            try await client.access.grant(
                .with {
                    ($0.name, $0.role, $0.apps) = (name, role.rawValue, apps)
                    $0.bearer = token
                    if let lifetime { $0.lifetime = .init(clamping: lifetime) }
                }
            )
        }
        let scope = apps.isEmpty ? "in the cluster" : "for the apps \(apps.joined(separator: ", "))"
        if token {
            guard !response.bearerToken.isEmpty else {
                throw Failure("this node is too old to issue tokens; run: sctl cluster upgrade")
            }
            console.print(response.bearerToken)
            return console.note("Anyone with this token has the role \(role.rawValue) \(scope). Keep it secret.")
        }
        console.writeOut(LoginFile.text(response))
        console.note(
            "Anyone with this file has the role \(role.rawValue) \(scope). Keep it secret. To use it: sctl login FILE"
        )
    }
}

struct ClusterAccessList: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "list",
        abstract: "List the nodes, users and programs that have a certificate or token.",
        usage: "sctl [global options] cluster access list"
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    func run() async throws {
        let credentials = try await withClient { try await $0.access.credentials() }
        switch globals.output {
        case .table:
            var table = Table("NAME", "ROLE", "EXPIRES", "GRANTED BY", "APPS")
            let now = Int64(time(nil))
            for credential in credentials {
                let end = credential.hasExpiry ? expiry(credential.expiry.seconds, now: now) : "never"
                table.add(
                    credential.name,
                    credential.role,
                    end,
                    credential.createdBy,
                    credential.apps.isEmpty ? "all" : credential.apps.joined(separator: ",")
                )
            }
            console.writeOut(table.text)
        case .json: console.print(credentials.jsonText)
        }
    }
}

struct ClusterAccessRevoke: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "revoke",
        abstract: "Revoke the login files, tokens and dashboard sessions of a user or program.",
        usage: "sctl [global options] cluster access revoke <name>"
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @Argument(help: "As 'cluster access list' has it.") var name: String

    func run() async throws {
        try await withClient { try await $0.access.revoke(name) }
        report(name, "revoked", "\(name) has no access any more")
    }
}

struct ClusterAccessCA: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "ca",
        abstract: "Print the cluster's CA certificate, with which clients verify the HTTP API.",
        usage: "sctl [global options] cluster access ca > ca.pem"
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    func run() async throws {
        console.write(Array(try await withClient { try await $0.access.authority().certificate }.utf8))
    }
}
