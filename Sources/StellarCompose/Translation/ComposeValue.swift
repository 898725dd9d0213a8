import StellarCore

/// A value in a compose document, with the path and position for messages about it.
struct ComposeValue {
    var node: JSONNode
    /// The last key of the path.
    var key = ""
    /// The keys that lead to the value, such as `services.web.ports`.
    var path = ""
    /// The offset of the key, or of the value itself if it is an item of a list.
    var offset: Int
    /// The parts of ``path``; nil for a value inside an item of a list.
    var keys: [String]?
    var isItem = false

    /// The members of a mapping, including those without a value.
    var entries: [ComposeValue] { node.objectMembers?.map(value(of:)) ?? [] }

    /// The member of a mapping, even if it has no value.
    func entry(_ name: String) -> ComposeValue? { node.objectMembers?.first { $0.name == name }.map(value(of:)) }

    private func value(of member: JSONNode.Member) -> ComposeValue {
        ComposeValue(
            node: member.node,
            key: member.name,
            path: path.isEmpty ? member.name : "\(path).\(member.name)",
            offset: member.offset,
            keys: isItem ? nil : keys.map { $0 + [member.name] }
        )
    }

    /// The items of a list. Any other value counts as a list of one item.
    var items: [ComposeValue] {
        guard case .array(let elements) = node.value else { return isNull ? [] : [self] }
        return elements.map {
            ComposeValue(node: $0, key: key, path: path, offset: $0.offset, keys: keys, isItem: true)
        }
    }

    /// The member of a mapping; nil if it is missing or has no value.
    subscript(name: String) -> ComposeValue? { entry(name).flatMap { $0.isNull ? nil : $0 } }

    var isNull: Bool { node.value == .null }

    var isMapping: Bool { node.objectMembers != nil }

    /// The text of a scalar; empty for any other value.
    var text: String { node.scalarText ?? "" }

    /// The value as a boolean. Compose also accepts the words of YAML 1.1, and strings, which interpolation produces.
    var flag: Bool? {
        switch text.lowercased() {
        case "true", "yes", "y", "on": true
        case "false", "no", "n", "off": false
        default: nil
        }
    }

    /// A size in bytes, such as `512m` or `1.5GB`. As in Docker, all units are powers of 1024.
    var bytes: UInt64? {
        let digits = text.prefix { $0.isNumber || $0 == "." }
        let unit = text.dropFirst(digits.count).drop { $0 == " " }.lowercased()
        let prefixes = ["", "k", "m", "g", "t"]
        guard let number = Double(digits),
            let power = prefixes.firstIndex(where: { [$0, $0 + "b", $0 + "i", $0 + "ib"].contains(unit) })
        else { return nil }
        return UInt64(exactly: (number * Double(1 << (10 * power))).rounded(.down))
    }

    // MARK: Values for the app file

    // These keep the position, so that the app file's decoder reports its errors at the right place in the compose file. A
    // value of the wrong type is passed on unchanged, for the decoder to report.

    func with(_ value: JSONNode.Value) -> JSONNode { JSONNode(value, offset: node.offset) }

    func with(_ text: String) -> JSONNode { with(.string(text)) }

    func with(_ members: KeyValuePairs<String, JSONNode?>) -> JSONNode {
        with(.object(members.compactMap { name, node in node.map { JSONNode.Member(name, $0, offset: $0.offset) } }))
    }

    var asString: JSONNode { text.isEmpty ? node : with(text) }

    var asStrings: JSONNode { with(.array(items.map(\.asString))) }

    var asBool: JSONNode { flag.map { with(.bool($0)) } ?? node }

    var asNumber: JSONNode { Int64(text).map { with(.number("\($0)")) } ?? node }

    /// A mapping as a list of `KEY=value`.
    var asAssignments: JSONNode { isMapping ? with(.array(entries.map { $0.with("\($0.key)=\($0.text)") })) : node }
}

extension JSONNode {
    /// Adds `other` to this node. Objects are merged by key, lists are joined, and other values are replaced.
    mutating func merge(_ other: JSONNode) {
        switch (value, other.value) {
        case (.object(var members), .object(let others)):
            for member in others {
                if let index = members.firstIndex(where: { $0.name == member.name }) {
                    members[index].node.merge(member.node)
                } else {
                    members.append(member)
                }
            }
            value = .object(members)
        case (.array(let elements), .array(let others)): value = .array(elements + others)
        default: self = other
        }
    }

    /// Merges `node` into the field with a dotted `path`, such as `process.env`.
    mutating func set(_ path: String, to node: JSONNode) {
        merge(
            path.split(separator: ".").reversed().reduce(node) { inner, name in
                JSONNode(.object([Member(String(name), inner, offset: node.offset)]), offset: node.offset)
            }
        )
    }

    mutating func append(_ node: JSONNode, to path: String) {
        set(path, to: JSONNode(.array([node]), offset: node.offset))
    }
}

/// Collects the messages of a translation.
struct Diagnostics {
    private(set) var all: [Diagnostic] = []

    /// The things that the project needs of a cluster, which only the cluster can check.
    private(set) var requirements: [Diagnostic] = []

    /// - Parameter fix: edits that resolve the error without putting data or security at risk.
    mutating func refuse(_ value: ComposeValue, _ message: String, fix: [OverrideEdit] = []) {
        all.append(Diagnostic(.error, value.path, at: value.offset, message))
        all[all.count - 1].fix = fix
    }

    mutating func require(
        _ value: ComposeValue,
        _ message: String,
        fix: [OverrideEdit] = [],
        listener: ClusterListener? = nil
    ) {
        var requirement: Diagnostic = Diagnostic(.warning, value.path, at: value.offset, message)
        requirement.fix = fix
        requirement.listener = listener
        requirements.append(requirement)
    }

    mutating func warn(_ value: ComposeValue, _ message: String) {
        all.append(Diagnostic(.warning, value.path, at: value.offset, message))
    }

    mutating func note(_ message: String) { all.append(Diagnostic(.note, "", at: nil, message)) }

    /// Records a key whose absence changes nothing for the app. `name` is what the summary calls it, if not its key.
    mutating func ignore(_ value: ComposeValue, as name: String? = nil) {
        all.append(Diagnostic(.ignored, value.path, at: value.offset, name ?? value.key))
    }

    /// Reports every key of a mapping that the caller does not read, so that none is dropped silently.
    ///
    /// - Parameter ignored: the keys whose absence changes nothing for the app.
    /// - Parameter lacking: the keys that have an effect only on Docker, each with what happens instead.
    mutating func check(
        _ mapping: ComposeValue,
        reads known: [String],
        ignores ignored: [String] = [],
        lacks lacking: [String: String] = [:]
    ) {
        guard mapping.isMapping || mapping.isNull else {
            return refuse(mapping, "must be a mapping, not \(mapping.node.typeDescription)")
        }
        for entry in mapping.entries where !known.contains(entry.key) {
            let nearest = Suggestion.nearest(to: entry.key, in: known + ignored + lacking.keys.sorted())
            if ignored.contains(entry.key) {
                ignore(entry)
            } else if let remark = lacking[entry.key] {
                warn(entry, "has no effect; \(remark)")
            } else if !entry.key.hasPrefix("x-") {
                refuse(
                    entry,
                    "is not a supported key; " + (nearest.map { "did you mean \(quoted($0))?" } ?? "remove it")
                )
            } else if let nearest, nearest.hasPrefix("x-") {
                warn(entry, "is ignored; did you mean \(quoted(nearest))?")
            } else if !mapping.path.isEmpty {
                // At the top level, extensions usually hold the anchors that the services use.
                ignore(entry)
            }
        }
    }
}
