import StellarCore

/// The tables `nat`, `filter` and `mangle`, from the output of `iptables-save`.
struct FirewallTables: Hashable {
    struct Table: Hashable {
        /// The policy of each chain, or `-` for a chain without one.
        var policies: [String: String] = [:]
        /// All rules in order, without the leading `-A`. Each starts with its chain's name.
        var rules: [String] = []

        var chains: Set<String> { Set(policies.keys) }

        /// The rules of one chain, without its name.
        func rules(of chain: String) -> [String] {
            let prefix = "\(chain) "
            return rules.filter { $0.hasPrefix(prefix) }.map { String($0.dropFirst(prefix.count)) }
        }

        /// Returns the 1-based position of the chain's first unconditional DROP or REJECT rule, if any.
        func catchAll(of chain: String) -> Int? {
            rules(of: chain).firstIndex { $0.hasPrefix("-j DROP") || $0.hasPrefix("-j REJECT") }.map { $0 + 1 }
        }

        /// Whether the host forwards only packets that a rule allows.
        var forwardsOnlyWhatIsAllowed: Bool {
            policies["FORWARD"] == "DROP" || catchAll(of: "FORWARD") != nil
        }
    }

    var nat = Table()
    var filter = Table()
    var mangle = Table()

    /// Parses the output of `iptables-save`, skipping comments and other unknown lines.
    init(_ saved: String) {
        var name: Substring = ""
        for line in saved.split(separator: "\n") {
            if line.hasPrefix("*") {
                name = line.dropFirst()
            } else if name == "nat" {
                nat.take(line)
            } else if name == "filter" {
                filter.take(line)
            } else if name == "mangle" {
                mangle.take(line)
            }
        }
    }
}

extension FirewallTables.Table {
    fileprivate mutating func take(_ line: Substring) {
        if line.hasPrefix(":") {
            let words = line.dropFirst().split(separator: " ")
            if words.count >= 2 { policies[String(words[0])] = String(words[1]) }
        } else if line.hasPrefix("-A ") {
            rules.append(String(line.dropFirst(3)))
        }
    }
}
