/// The contents of an nftables table, and the nft(8) commands that create or update it.
struct NFTable: Sendable, Hashable {
    struct Chain: Sendable, Hashable {
        /// The type of a base chain.
        var type = "filter"
        /// The hook and priority of a base chain, such as `forward priority 10`. It never changes for a chain.
        var hook: String?
        var rules: [String]
    }

    /// A set, or a map if its type and its elements have the form `KEY : VALUE`.
    struct Collection: Sendable, Hashable {
        /// The type, which never changes for a collection.
        var type = "ipv4_addr"
        var elements: Set<String> = []

        fileprivate var kind: String { type.contains(" : ") ? "map" : "set" }
    }

    /// The family and the name, such as `ip stellar-stellar0`.
    var name: String
    var chains: [String: Chain] = [:]
    var sets: [String: Collection] = [:]

    /// Returns the commands that turn `old` into this table. They must run as one transaction.
    ///
    /// - Parameter old: nil if the table's current contents are unknown.
    func commands(from old: NFTable?) -> [String] {
        guard let old else {
            // Deleting a missing table is an error, but adding an existing one is not.
            return ["add", "delete", "add"].map { "\($0) table \(name)" } + commands(from: NFTable(name: name))
        }
        // Rules refer to sets, and map elements to chains. So objects are created first and deleted last.
        var creations: [String] = []
        var updates: [String] = []
        for (id, chain) in chains where chain != old.chains[id] {
            let hook = chain.hook.map { " { type \(chain.type) hook \($0); }" } ?? ""
            creations.append(old.chains[id] == nil ? "add chain \(name) \(id)\(hook)" : "flush chain \(name) \(id)")
            updates += chain.rules.map { "add rule \(name) \(id) \($0)" }
        }
        for (id, set) in sets where set != old.sets[id] {
            if old.sets[id] == nil { creations.append("add \(set.kind) \(name) \(id) { type \(set.type); }") }
            let before = old.sets[id]?.elements ?? []
            let removed = before.subtracting(set.elements).map { $0.split(separator: " : ")[0] }
            let added = set.elements.subtracting(before)
            if !removed.isEmpty {
                updates.append("delete element \(name) \(id) { \(removed.joined(separator: ", ")) }")
            }
            if !added.isEmpty { updates.append("add element \(name) \(id) { \(added.joined(separator: ", ")) }") }
        }
        let deletions =
            old.chains.keys.filter { chains[$0] == nil }.map { "delete chain \(name) \($0)" }
            + old.sets.filter { sets[$0.key] == nil }.map { "delete \($0.value.kind) \(name) \($0.key)" }
        return creations + updates + deletions
    }
}
