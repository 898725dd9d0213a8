import ArgumentParser
import StellarAPI
import StellarCore
import StellarPlatform
import SwiftProtobuf

struct ClusterToken: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "token",
        abstract: "Create a join token.",
        usage: "sctl [global options] cluster token [options]",
        discussion: """
            The token is printed only once. Use it with 'stellar server --peer ADDRESS --join TOKEN'. To list \
            tokens, use 'sctl access list --tokens'.

            EXAMPLES:
              sctl cluster token --uses 5 --ttl 1h
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @Option(help: ArgumentHelp("How many times the token can be used, from 1 to 1000.", valueName: "number"))
    var uses = 1
    @Option(help: ArgumentHelp("How long the token is valid, such as 1h or 7d. (default: 24h)", valueName: "duration"))
    var ttl: String?

    func validate() throws {
        guard (1...1000).contains(uses) else { throw ValidationError("--uses must be between 1 and 1000") }
        _ = try lifetime(ttl)
    }

    func run() async throws {
        let lifetime = try lifetime(ttl)
        try await notePorts(ofJoining: "the new node")
        let response = try await withClient { try await $0.access.createToken(lifetime: lifetime, uses: uses) }
        render(response) { response.text + "\n" }
        guard !response.joinFlags.isEmpty else { return }
        // Standard error often ends up in logs, so it does not repeat the token.
        let flags = response.joinFlags.joined(separator: " ").singleLine
        console.note("To join, run this on the new node: stellar server \(flags) --join TOKEN")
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

/// Formats an expiry time as `in 3 days` or `expired`. Both arguments are seconds since 1970.
func expiry(_ seconds: Int64, now: Int64) -> String {
    seconds > now ? "in \(RelativeTime.format(.seconds(seconds - now)))" : "expired"
}
