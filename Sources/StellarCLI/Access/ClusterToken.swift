import ArgumentParser
import StellarAPI
import StellarCore
import StellarPlatform
import SwiftProtobuf

struct ClusterTokenGroup: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "token",
        abstract: "Tokens that admit hosts, or give logins.",
        discussion: "Start the new node with: stellar server --peer ADDRESS --join TOKEN",
        subcommands: [ClusterTokenCreate.self, ClusterTokenList.self, ClusterTokenRevoke.self]
    )
}

struct ClusterTokenCreate: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "create",
        abstract: "Make a token and print it. It is not shown again.",
        usage:
            "sctl [global options] cluster token create [--uses <number>] [--ttl <duration>] [--role <role> --name <name>]"
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @Option(help: "How many hosts it admits.") var uses = 1
    @Option(help: ArgumentHelp("How long it is valid (default: 24h).", valueName: "duration")) var ttl: String?
    @Option(help: "It admits no host, but gives this role to 'sctl login'.") var role: ClusterAccessGrant.Role?
    @Option(help: "With --role: the name of the person or program.") var name: String?
    @Option(help: ArgumentHelp("With --role: limit it to these apps.", valueName: "pattern")) var apps: [String] = []

    func validate() throws {
        guard (role == nil) == (name == nil), role != nil || apps.isEmpty else {
            throw ValidationError("the token of a login needs --role and --name")
        }
        guard (1...1000).contains(uses) else { throw ValidationError("--uses \(uses): use 1 to 1000") }
        _ = try lifetime(ttl)
    }

    func run() async throws {
        let lifetime = try lifetime(ttl)
        let login = role.map { role in
            AccessGrantRequest.with { ($0.name, $0.role, $0.apps) = (name ?? "", role.rawValue, apps) }
        }
        let response = try await withClient {
            try await $0.access.createToken(lifetime: lifetime, uses: uses, login: login)
        }
        switch globals.output {
        case .table: console.print(response.text)
        case .json: console.print(response.jsonText())
        }
    }
}

/// Parses the value of `--ttl`. Returns nil if the option was not given.
func lifetime(_ text: String?) throws -> Duration? {
    guard let text else { return nil }
    // Go's duration syntax has no unit for days, but lifetimes are often given in days.
    let days = text.hasSuffix("d") ? Int64(text.dropLast()) : nil
    let lifetime =
        days.flatMap { (1..<100_000).contains($0) ? Duration.seconds($0 * 86_400) : nil } ?? GoDuration.parse(text)
    guard let lifetime, lifetime >= .seconds(1) else {
        throw ValidationError("--ttl \(text): not a duration such as 90d, 12h or 30m")
    }
    return lifetime
}

struct ClusterTokenList: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "list",
        abstract: "List the tokens that still admit hosts.",
        usage: "sctl [global options] cluster token list"
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    func run() async throws {
        let tokens = try await withClient { try await $0.access.status() }.tokens
        switch globals.output {
        case .table:
            var table = Table("TOKEN", "USES LEFT", "EXPIRES", "CREATED BY", "FOR")
            let now = Int64(time(nil))
            for token in tokens {
                table.add(
                    token.id,
                    "\(token.uses)",
                    expiry(token.expiry.seconds, now: now),
                    token.createdBy,
                    token.hasLogin ? "\(token.login.role) \(token.login.name)" : "nodes"
                )
            }
            console.writeOut(table.text)
        case .json: console.print(tokens.jsonText)
        }
    }
}

/// Formats an expiry time as `in 3 days` or `expired`. Both arguments are seconds since 1970.
func expiry(_ seconds: Int64, now: Int64) -> String {
    seconds > now ? "in \(RelativeTime.format(.seconds(seconds - now)))" : "expired"
}

struct ClusterTokenRevoke: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "revoke",
        abstract: "Revoke a token.",
        usage: "sctl [global options] cluster token revoke <token>"
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @Argument(help: "As 'cluster token list' has it.") var token: String

    func run() async throws {
        try await withClient { try await $0.access.revokeToken(token) }
        report(token, "revoked")
    }
}
