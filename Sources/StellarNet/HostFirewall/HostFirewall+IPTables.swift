import StellarCore

extension HostFirewall {
    /// Adds the `filter` table from the output of `iptables-save`.
    mutating func add(iptables saved: String) {
        let table: FirewallTables.Table = FirewallTables(saved).filter
        policies["INPUT"] = table.policies["INPUT"] == "DROP" ? Verdict.drop : Verdict.accept
        for line in table.rules {
            // Quoted text is a comment or a log prefix.
            let parts: [Substring] = line.replacing(#"\""#, with: "").split(
                separator: "\"",
                omittingEmptySubsequences: false
            )
            let words: [String] = parts.enumerated().filter { $0.offset.isMultiple(of: 2) }.flatMap {
                $0.element.split(separator: " ").map { String($0) }
            }
            guard let chain = words.first, let rule = Self.rule(from: words.dropFirst()) else { continue }
            chains[chain, default: []].append(rule)
        }
    }

    /// Returns nil for a rule without a target. An unknown target, such as `LOG`, acts like an empty chain.
    private static func rule(from words: ArraySlice<String>) -> Rule? {
        var rest: ArraySlice<String> = words
        var conditions: [Condition] = []
        while let word = rest.popFirst() {
            let isNegated: Bool = word == "!"
            let option: String = isNegated ? rest.popFirst() ?? "" : word
            let values: [String] = Array(rest.prefix { !$0.hasPrefix("-") && $0 != "!" })
            rest = rest.dropFirst(values.count)
            let value: String = values.first ?? ""
            switch (option, value) {
            case ("-j", "ACCEPT"): return Rule(conditions: conditions, verdict: .accept)
            case ("-j", "DROP"), ("-j", "REJECT"): return Rule(conditions: conditions, verdict: .drop)
            case ("-j", "RETURN"): return Rule(conditions: conditions, verdict: .back)
            case ("-j", _): return Rule(conditions: conditions, verdict: .jump(value))
            case ("-g", _): return Rule(conditions: conditions, verdict: .goto(value))
            default: conditions.append(Condition(test: test(option, values), isNegated: isNegated))
            }
        }
        return nil
    }

    private static func test(_ option: String, _ values: [String]) -> Test {
        let list: [String] = (values.first ?? "").split(separator: ",").map { String($0) }
        switch option {
        case "-m", "--comment", "--limit", "--limit-burst": return .constant(true)
        case "-i": return .interface(list.map { $0.replacing("+", with: "*") })
        case "-s": return .source(list.compactMap { range($0) })
        case "-d": return .destination(list.compactMap { range($0) })
        case "-p": return .transport(list)
        case "--dport", "--dports", "--ports":
            let ends: [[String]] = list.map { item in item.split(separator: ":").map { String($0) } }
            return .port(ends.compactMap { range(from: $0.first, to: $0.last) })
        case "--state", "--ctstate": return .constant(list.contains("NEW"))
        case "--dst-type": return .constant(list.contains("LOCAL"))
        case "--tcp-flags": return .constant(values.last == (list.contains("SYN") ? "SYN" : "NONE"))
        default: return .constant(false)
        }
    }
}
