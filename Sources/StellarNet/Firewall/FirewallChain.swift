/// A Stellar-owned iptables chain: its rules, and the jumps to it from built-in chains.
struct FirewallChain: Hashable {
    /// A rule in a built-in chain that jumps to this chain.
    struct Jump: Hashable {
        /// Such as `FORWARD`.
        var builtin: String
        /// The match, such as `-i stellar0`. Empty matches all packets.
        var condition = ""
        /// The rule's position, from 1; nil for the end.
        var position: Int?
    }

    enum End { case first, last }

    var name: String
    /// The chain's rules. If empty, the chain is removed.
    var rules: [String]
    var jumps: [Jump]
    /// Keeps the jumps before or after all rules of other programs, including rules that are added later.
    var stays: End?

    private func text(_ jump: Jump) -> String {
        (jump.condition.isEmpty ? "" : "\(jump.condition) ") + "-j \(name)"
    }

    /// Returns the `iptables-restore --noflush` commands that bring `table` up to date, if any.
    func steps(from table: FirewallTables.Table) -> [String] {
        guard !rules.isEmpty else { return Self.removal(of: name, from: table) }
        let present = table.jumps(to: name)
        let isReached =
            Set(present) == Set(jumps.map { "\($0.builtin) \(text($0))" }) && present.count == jumps.count
            && jumps.allSatisfy { isInPlace($0, in: table) }
        guard !isReached || table.rules(of: name) != rules else { return [] }
        // Declaring a chain creates or flushes it (iptables-restore(8), --noflush).
        let filled = [":\(name) - [0:0]"] + rules.map { "-A \(name) \($0)" }
        guard !isReached else { return filled }
        return filled + present.map { "-D \($0)" }
            + jumps.map { jump in
                jump.position.map { "-I \(jump.builtin) \($0) \(text(jump))" } ?? "-A \(jump.builtin) \(text(jump))"
            }
    }

    /// Ignores Stellar's own jumps, so that two daemons on one host do not compete for a position.
    private func isInPlace(_ jump: Jump, in table: FirewallTables.Table) -> Bool {
        guard let stays else { return true }
        let rules = table.rules(of: jump.builtin)
        let fromEnd = stays == .first ? rules : rules.reversed()
        return fromEnd.prefix { $0 != text(jump) }.allSatisfy { $0.contains("-j STELLAR-") }
    }

    /// Returns the commands that remove a chain and the jumps to it, if it exists.
    static func removal(of name: String, from table: FirewallTables.Table) -> [String] {
        guard table.chains.contains(name) else { return [] }
        return table.jumps(to: name).map { "-D \($0)" } + ["-F \(name)", "-X \(name)"]
    }
}

extension FirewallTables.Table {
    /// Returns the rules that jump to `chain`, without the leading `-A`.
    fileprivate func jumps(to chain: String) -> [String] { rules.filter { $0.hasSuffix(" -j \(chain)") } }
}
