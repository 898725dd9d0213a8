import StellarCore

/// A node with the path of its key, for diagnostics.
struct Located {
    var node: JSONNode
    var path: String

    init(_ node: JSONNode, path: String) {
        self.node = node
        self.path = path
    }

    subscript(key: String) -> Located? {
        node[key: key].map { child($0, named: key) }
    }

    /// The elements of a list. Any other value counts as a list of one, and null as an empty list.
    var items: [Located] {
        switch node.value {
        case .array(let elements): elements.enumerated().map { Located($1, path: "\(path)[\($0)]") }
        case .null: []
        default: [self]
        }
    }

    func child(_ node: JSONNode, named name: String) -> Located {
        // Every descendant copies the path, so a huge key must not get into it.
        let shown = name.prefix(100)
        return Located(node, path: path.isEmpty ? String(shown) : "\(path).\(shown)")
    }

    /// Replaces the values of a mapping, and removes those for which `transform` returns nil. Other nodes are unchanged.
    func mapMembers(_ transform: (String, Located) -> JSONNode?) -> JSONNode {
        guard let members = node.objectMembers else { return node }
        let mapped = members.compactMap { member in
            transform(member.name, child(member.node, named: member.name))
                .map { JSONNode.Member(member.name, $0, offset: member.offset) }
        }
        return node.with(.object(mapped))
    }

    /// A list of the transformed ``items``.
    func mapItems(_ transform: (Located) -> JSONNode?) -> JSONNode {
        node.with(.array(items.compactMap(transform)))
    }
}

extension JSONNode {
    /// The text of a string, a number or a boolean.
    var scalarText: String? {
        switch value {
        case .string(let text), .number(let text): text
        case .bool(let flag): "\(flag)"
        default: nil
        }
    }

    /// A member of a mapping. Setting it has no effect on other nodes.
    subscript(key name: String) -> JSONNode? {
        get { self[name] }
        set {
            guard var members = objectMembers else { return }
            switch (members.firstIndex { $0.name == name }, newValue) {
            case (let index?, let node?): members[index].node = node
            case (let index?, nil): members.remove(at: index)
            case (nil, let node?): members.append(Member(name, node, offset: node.offset))
            case (nil, nil): return
            }
            value = .object(members)
        }
    }

    /// Another value at the same position.
    func with(_ value: Value) -> JSONNode {
        JSONNode(value, offset: offset)
    }

    /// A mapping of the values that are not nil, all at the position of this node.
    func with(members: KeyValuePairs<String, Value?>) -> JSONNode {
        with(.object(members.compactMap { name, value in value.map { Member(name, with($0), offset: offset) } }))
    }

    mutating func setDefault(_ value: Value, forKey name: String) {
        if self[key: name] == nil { self[key: name] = with(value) }
    }
}
