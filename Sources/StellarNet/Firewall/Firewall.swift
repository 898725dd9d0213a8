import Glibc
import StellarCore
import StellarSystem

/// Reads and changes the host's firewall with `iptables-save` and `iptables-restore`.
///
/// Works with both the nftables and the legacy backend, whichever the host's `iptables` uses.
struct Firewall: Sendable {
    /// How long legacy iptables waits for its lock. Other processes normally hold it for milliseconds.
    private static let lockSeconds = 5
    /// The restore fails without effect if another process changed the tables after they were read, so it is retried.
    private static let attempts = 3

    struct Outcome: Sendable {
        var hasChanged = false
        /// False if an optional change failed.
        var isComplete = true
    }

    var rules: NodeFirewall
    var watch: FirewallWatch
    /// Whether to use `ip6tables`, which is in the same directory.
    var isIPv6 = false

    /// Returns ``FirewallWatch/epoch()``; nil with legacy iptables, whose rules must be read to notice a change.
    func epoch() async throws -> Int? {
        try await usesNFTables() ? await watch.epoch() : nil
    }

    /// Adds any missing rules.
    func ensure() async throws -> Outcome {
        try await apply { rules.changes(from: $0) }
    }

    /// Removes the rules, if present.
    func remove() async throws {
        guard try await BlockingThreads.run({ ProgramSearch.path(of: "iptables") }) != nil else { return }
        try await apply { saved in rules.removal(from: saved).map { [.init(text: $0)] } ?? [] }
    }

    @discardableResult
    func apply(_ plan: (FirewallTables) -> [NodeFirewall.Change]) async throws -> Outcome {
        var attempt = 1
        while true {
            let changes = plan(FirewallTables(try await run("-save", [], input: "")))
            do {
                var outcome = Outcome(hasChanged: attempt > 1)
                for change in changes {
                    do {
                        try await restore(change.text)
                        outcome.hasChanged = true
                    } catch is StellarError where change.isOptional {
                        outcome.isComplete = false
                    }
                }
                return outcome
            } catch let error as StellarError where attempt < Self.attempts && error.code == .internalError {
                attempt += 1
            }
        }
    }

    private func restore(_ text: String) async throws {
        let transactions = try await usesNFTables() ? text.split(separator: "\n").count { $0 == "COMMIT" } : 0
        try await watch.commit(transactions: transactions) {
            _ = try await run("-restore", ["--noflush", "--wait=\(Self.lockSeconds)"], input: text)
        }
    }

    /// An unknown program, such as a wrapper script, counts as legacy iptables.
    private func usesNFTables() async throws -> Bool {
        try await BlockingThreads.run {
            guard let target = realpath(try path("-restore"), nil) else { return false }
            defer { free(target) }
            return String(cString: target).hasSuffix("/xtables-nft-multi")
        }
    }

    private func path(_ suffix: String) throws -> String {
        let iptables = try ProgramSearch.require("iptables")
        return (isIPv6 ? iptables.replacing("iptables", with: "ip6tables") : iptables) + suffix
    }

    private func run(_ suffix: String, _ arguments: [String], input: String) async throws -> String {
        let program = try await BlockingThreads.run { try path(suffix) }
        let command = ([program] + arguments).joined(separator: " ")
        return try await ProgramRun.output(of: program, arguments, input: input, command: command)
    }
}
