package import StellarStore

/// The keys of ``Tables/pendingCommands``.
package enum NodeStatusKeys {
    package static func commandPrefix(_ node: String) -> String { commandKey(node, "").key }

    package static func commandKey(_ node: String, _ app: String) -> StoreKey {
        Tables.pendingCommands.storeKey(NestedKey(node, app))
    }

    package static func node(ofCommand key: String) -> String? {
        let text = Tables.pendingCommands.layout.keyText(of: StoreKey(StoreBucket.nodes, key))
        return text.flatMap { NestedKey<String>(keyText: $0)?.parent }
    }
}
