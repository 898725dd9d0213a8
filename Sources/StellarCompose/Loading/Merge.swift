import StellarCore

/// The keys of a document that are tagged `!reset` or `!override`.
struct ResetTree {
    private var isTagged = false
    private var children: [String: ResetTree] = [:]

    init() {}

    /// Finds the tagged keys, and removes the values that are tagged `!reset`.
    init(extractingFrom node: inout JSONNode, tags: [Int: String]) {
        isTagged = tags[node.offset] == "!reset" || tags[node.offset] == "!override"
        if let elements = node.arrayElements { node.value = .array(elements.filter { tags[$0.offset] != "!reset" }) }
        guard var members = node.objectMembers else { return }
        for index in members.indices {
            children[members[index].name] = ResetTree(extractingFrom: &members[index].node, tags: tags)
        }
        node.value = .object(members.filter { tags[$0.node.offset] != "!reset" })
    }

    subscript(key: String) -> ResetTree {
        children[key] ?? ResetTree()
    }

    /// Removes the tagged keys from an earlier document.
    func apply(to node: JSONNode) -> JSONNode {
        guard !children.isEmpty else { return node }
        return Located(node, path: "").mapMembers { self[$0].isTagged ? nil : self[$0].apply(to: $1.node) }
    }
}

/// Merges normalized documents, as in the section "Merge and override" of the Compose Specification.
enum Merge {
    /// Merges two documents, or two of their values at `path`.
    static func merge(_ later: JSONNode, into earlier: JSONNode, path: [String] = []) -> JSONNode {
        let isInService = path.count > 2 && Normalizer.serviceSections.contains(path[0])
        let key = isInService ? path[2...].joined(separator: ".") : ""
        if ["command", "entrypoint", "healthcheck.test"].contains(key) { return later }
        if key == "logging", let old = earlier[key: "driver"], let new = later[key: "driver"], old.value != new.value {
            return later
        }
        switch (earlier.value, later.value) {
        case (.object(var members), .object(let additions)):
            let indices = Dictionary(zip(members.map(\.name), members.indices)) { first, _ in first }
            for addition in additions {
                guard let index = indices[addition.name] else {
                    members.append(addition)
                    continue
                }
                // A variable without a value replaces the earlier value too.
                members[index].node =
                    key == "environment"
                    ? addition.node : merge(addition.node, into: members[index].node, path: path + [addition.name])
            }
            return earlier.with(.object(members))
        case (.array(let first), .array(let second)):
            return earlier.with(.array(unique(first + second) { identity(of: $0, inList: key) }))
        case (_, .null):
            return earlier
        default:
            return later
        }
    }

    /// Replaces an element by a later one with the same identity. Elements without an identity are all kept.
    static func unique<Element>(_ elements: [Element], by identity: (Element) -> String?) -> [Element] {
        var indices: [String: Int] = [:]
        var result: [Element] = []
        for element in elements {
            let key = identity(element)
            if let key, let index = indices[key] {
                result[index] = element
            } else {
                if let key { indices[key] = result.count }
                result.append(element)
            }
        }
        return result
    }

    /// The part of an element that must be unique in the service's list named `key`.
    static func identity(of element: JSONNode, inList key: String) -> String? {
        func field(_ name: String) -> String? { element[key: name]?.scalarText }
        switch key {
        case "ports":
            let address = field("host_ip") ?? "0.0.0.0"
            return ["published", "target", "protocol"].reduce(address) { "\($0) \(field($1) ?? "")" }
        case "volumes", "secrets", "configs": return field("target") ?? field("source").map { "/" + $0 }
        case "devices" where element.scalarText.map(Device.isCDIName) == true: return element.scalarText
        case "devices": return element.scalarText?.split(separator: ":").dropFirst().first.map(String.init)
        default: return element.scalarText
        }
    }
}
