import StellarCore

/// Reads the JSON output of nft (libnftables-json(5)).
extension HostFirewall {
    /// `ProgramRun.output` returns no more than this.
    private static let maximumBytes: Int = 16 << 20

    /// The tables that filter incoming IPv4 packets, as a family and a name, without those of Stellar and iptables.
    ///
    /// - Parameter output: The output of `nft --json list chains`.
    static func inputTables(in output: String) -> Set<[String]> {
        let tables: [[String]] = objects(in: output).compactMap { object in
            guard let chain = object["chain"], chain["hook"]?.scalar == "input", let family = chain["family"]?.scalar,
                let table = chain["table"]?.scalar, !table.hasPrefix("stellar-"),
                family == "inet" || family == "ip" && chain["name"]?.scalar != "INPUT"
            else { return nil }
            return [family, table]
        }
        return Set(tables)
    }

    /// Adds one table from the output of `nft --json list table`.
    mutating func add(nftables output: String) {
        let objects: [JSONNode] = Self.objects(in: output)
        var table: Table = Table()
        for object in objects {
            if let own = object["table"] { table.name = "\(own["family"]?.scalar ?? "") \(own["name"]?.scalar ?? "")" }
            if let set = object["set"] ?? object["map"], let name = set["name"]?.scalar {
                table.sets["@\(name)"] = set["elem"]?.arrayElements
            }
        }
        for object in objects {
            if let chain = object["chain"], chain["hook"]?.scalar == "input" {
                policies[table.chain(chain["name"])] = chain["policy"]?.scalar == "drop" ? Verdict.drop : Verdict.accept
            }
            if let rule = object["rule"] {
                chains[table.chain(rule["chain"]), default: []] += table.rules(from: rule["expr"]?.arrayElements ?? [])
            }
        }
    }

    private static func objects(in output: String) -> [JSONNode] {
        (try? JSONReader.read(Array(output.utf8), maximumSize: maximumBytes))?["nftables"]?.arrayElements ?? []
    }

    private struct Table {
        var name: String = ""
        /// The elements of the named sets and maps.
        var sets: [String: [JSONNode]] = [:]

        func chain(_ node: JSONNode?) -> String { "\(name) \(node?.scalar ?? "")" }

        /// A verdict map becomes one rule for each of its elements.
        func rules(from statements: [JSONNode]) -> [Rule] {
            var conditions: [Condition] = []
            for statement in statements {
                if let verdict = self.verdict(statement) { return [Rule(conditions: conditions, verdict: verdict)] }
                if let map = statement["vmap"] {
                    return elements(of: map["data"]).compactMap { element -> Rule? in
                        guard let pair = element.arrayElements, pair.count == 2, let verdict = self.verdict(pair[1])
                        else {
                            return nil
                        }
                        return Rule(
                            conditions: conditions + match(map["key"], pair[0], isNegated: false),
                            verdict: verdict
                        )
                    }
                }
                if let test = statement["match"] {
                    conditions += match(test["left"], test["right"], isNegated: test["op"]?.scalar == "!=")
                } else if !Self.letsFirstPacketPass(statement) {
                    return []
                }
            }
            return []
        }

        private static func letsFirstPacketPass(_ statement: JSONNode) -> Bool {
            if let limit = statement["limit"] { return limit["inv"] == nil }
            return statement["counter"] != nil || statement["log"] != nil
        }

        private func verdict(_ statement: JSONNode) -> Verdict? {
            guard let member = statement.objectMembers?.first else { return nil }
            switch member.name {
            case "accept": return .accept
            case "drop", "reject": return .drop
            case "return": return .back
            case "jump": return .jump(chain(member.node["target"]))
            case "goto": return .goto(chain(member.node["target"]))
            default: return nil
            }
        }

        private func elements(of value: JSONNode?) -> [JSONNode] {
            guard let value else { return [] }
            if let name = value.scalar, name.hasPrefix("@") { return sets[name] ?? [] }
            let content: JSONNode = value["set"] ?? value
            return (content.arrayElements ?? [content]).map { $0["elem"]?["val"] ?? $0 }
        }

        private func match(_ left: JSONNode?, _ right: JSONNode?, isNegated: Bool) -> [Condition] {
            let values: [JSONNode] = elements(of: right)
            let names: [String] = values.compactMap(\.scalar)
            let ranges: [ClosedRange<UInt32>] = values.compactMap(Self.range(of:))
            let header: String? = left?["payload"]?["protocol"]?.scalar
            let key: JSONNode? = left?["payload"]?["field"] ?? left?["meta"]?["key"] ?? left?["ct"]?["key"]
            let test: Test
            switch key?.scalar ?? "" {
            case "iif", "iifname": test = .interface(names)
            case "l4proto", "protocol": test = .transport(names)
            case "nfproto": test = .constant(names.contains("ipv4"))
            case "state": test = .constant(names.contains("new"))
            case "saddr": test = .source(ranges)
            case "daddr": test = .destination(ranges)
            case "dport": test = .port(ranges)
            case "flags": test = .constant(names == ["syn"])
            case "" where left?["&"] != nil: test = .constant(names == ["syn"])
            case "" where left?["fib"] != nil: test = .constant(names.contains("local"))
            default: test = .constant(false)
            }
            let condition: Condition = Condition(test: test, isNegated: isNegated)
            // A test of a header's field, even a negated one, applies only to packets that have that header.
            guard let header, header != "ip", header != "th" else { return [condition] }
            return [Condition(test: .transport([header])), condition]
        }

        private static func range(of value: JSONNode) -> ClosedRange<UInt32>? {
            if let ends = value["range"]?.arrayElements {
                return HostFirewall.range(from: ends.first?.scalar, to: ends.last?.scalar)
            }
            guard let prefix = value["prefix"] else { return value.scalar.flatMap { HostFirewall.range($0) } }
            return HostFirewall.range("\(prefix["addr"]?.scalar ?? "")/\(prefix["len"]?.scalar ?? "")")
        }
    }
}
