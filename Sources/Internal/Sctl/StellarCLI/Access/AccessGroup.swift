import ArgumentParser
import StellarAPI
import StellarCore
import StellarPlatform
import SwiftProtobuf

struct AccessGroup: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "access",
        abstract: "Manage who can use the cluster remotely.",
        discussion: """
            Root on a node has full access to all nodes of its cluster, and does not need a login.
            """,
        subcommands: [AccessGrant.self, AccessList.self, AccessRevoke.self]
    )
}

struct AccessGrant: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "grant",
        abstract: "Create a login file or API token for a user.",
        usage: "sctl [global options] access grant <name> --role <role> [options]",
        discussion: """
            Prints a login file to use with 'sctl login'. Anyone with the file has its role, so keep it secret. The \
            roles are:

              view     Read cluster state and logs, but not environments or passwords
              deploy   Also change apps, except privileged ones
              admin    Do everything

            A login with --apps guards against mistakes, not against an attacker. To give its apps a wildcard host \
            name, a shared network or a published port, an admin must deploy that change once.

            EXAMPLES:
              sctl access grant alice --role admin > alice.login
              sctl access grant ci --role deploy --apps 'shop-*' > ci.login
              sctl access grant prometheus --role view --token
            """
    )

    enum Role: String, ExpressibleByArgument, CaseIterable {
        case admin
        case deploy
        case view
    }

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @Argument(help: "The user's name, such as alice or ci. It appears in logs and events.") var name: String
    @Option(help: "The role to grant.") var role: Role
    @Option(
        help: ArgumentHelp(
            "Limit the login to apps that match this pattern. Can be repeated. (default: all apps)",
            valueName: "pattern"
        )
    )
    var apps: [String] = []
    @Option(
        help: ArgumentHelp("How long the login is valid, such as 90d or 12h. (default: 365d)", valueName: "duration")
    )
    var ttl: String?

    @Flag(help: "Print a bearer token for the HTTP API or Prometheus instead of a login file.") var token = false

    func validate() throws { _ = try lifetime(ttl) }

    func run() async throws {
        var request = AccessGrantRequest()
        request.name = name
        request.role = role.rawValue
        request.apps = apps
        request.bearer = token
        if let lifetime = try lifetime(ttl) { request.lifetime = .init(clamping: lifetime) }
        let response = try await withClient { [request] in try await $0.access.grant(request) }
        let scope = apps.isEmpty ? "in the cluster" : "for the apps \(apps.joined(separator: ", "))"
        if token {
            console.print(response.bearerToken)
            return console.note("Anyone with this token has the role \(role.rawValue) \(scope). Keep it secret.")
        }
        console.writeOut(LoginFile.text(response))
        console.note(
            "Anyone with this file has the role \(role.rawValue) \(scope). Keep it secret. To use it: \(Remedy("login", "FILE"))"
        )
    }
}

struct AccessList: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "list",
        abstract: "List the nodes and users that have a certificate or token.",
        usage: "sctl [global options] access list [--tokens | --ca]"
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Flag(help: "List the join tokens that can still be used instead.")
    var tokens = false

    @Flag(help: "Print the cluster's CA certificate instead, which clients of the HTTP API need.")
    var ca = false

    func run() async throws {
        if ca { return console.write(Array(try await withClient { try await $0.access.authority().certificate }.utf8)) }
        if tokens { return try await listTokens() }
        let credentials = try await withClient { try await $0.access.credentials() }
        render(credentials) {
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
            return table.text
        }
    }

    private func listTokens() async throws {
        let tokens = try await withClient { try await $0.access.status() }.tokens
        render(tokens) {
            var table = Table("TOKEN", "USES LEFT", "EXPIRES", "CREATED BY")
            let now = Int64(time(nil))
            for token in tokens {
                table.add(token.id, "\(token.uses)", expiry(token.expiry.seconds, now: now), token.createdBy)
            }
            return table.text
        }
    }
}

struct AccessRevoke: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "revoke",
        abstract: "Revoke a user's access, or a join token.",
        usage: "sctl [global options] access revoke <name>",
        discussion: """
            Revokes the user's login files, API tokens and dashboard sessions. If you revoke a join token, the \
            nodes that have already used it keep their access.

            EXAMPLES:
              sctl access revoke alice
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @Argument(help: "The user's name or the token's ID, from 'sctl access list'.") var name: String

    func run() async throws {
        try await withOneConnection { _ in
            do {
                try await withClient { try await $0.access.revoke(name) }
            } catch let unknownUser as StellarError where unknownUser.code == .notFound {
                do {
                    try await withClient { try await $0.access.revokeToken(name) }
                } catch let error as StellarError where error.code == .notFound {
                    throw unknownUser
                }
            }
        }
        report(name, "revoked", "revoked access for \(name)")
    }
}
