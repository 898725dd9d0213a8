import StellarCore

/// One change to a project that an ``OverrideFile`` can make.
struct OverrideEdit: Sendable, Hashable {
    /// The keys that lead to the value.
    var keys: [String]
    /// An item to add to the list at ``keys``. With nil, the key is removed.
    var item: String?
}

/// The override file that only sctl reads, such as `compose.sctl.yaml` for `compose.yaml`. It is merged last.
enum OverrideFile {
    /// The key of a service that removes single items from its lists. Compose can only replace a whole list, which would
    /// hide later changes to the project's own file, such as a new volume.
    static let removalKey = "x-remove"

    /// The override file's path for the first compose file of a project; nil if that is not a named YAML file.
    static func path(for main: String) -> String? {
        [".yaml", ".yml"].first(where: main.hasSuffix).map { main.dropLast($0.count) + ".sctl.yaml" }
    }

    /// The lines of a YAML document that makes the edits. It can be appended to an existing file.
    static func lines(for edits: [OverrideEdit]) -> [String] {
        var root = JSONNode(.object([]))
        for edit in Merge.unique(edits, by: { "\($0)" }) {
            let list = edit.item.map { JSONNode(.array([JSONNode(.string($0.replacing("$", with: "$$")))])) }
            root.merge(
                edit.keys.reversed().reduce(list ?? JSONNode(.null)) { JSONNode(.object([.init($1, $0, offset: 0)])) }
            )
        }
        return ["---"]
            + YAML.text(root).split(separator: "\n").map { String($0.replacing(/: null$/, with: ": !reset null")) }
    }

    /// The name of a list item in `x-remove`: a mount's target, a port's host port, or the item itself.
    static func name(of item: JSONNode) -> String? {
        guard let port = item[key: "published"]?.scalarText else { return (item[key: "target"] ?? item).scalarText }
        let transport = item[key: "protocol"]?.scalarText ?? "tcp"
        return transport == "tcp" ? port : "\(port)/\(transport)"
    }

    /// Applies `x-remove` to a merged model. Also drops the file's changes to services that the other files do not have,
    /// because one override file serves all combinations of them.
    static func finish(_ model: JSONNode, mergedWith file: ParsedFile?, context: LoadContext) -> JSONNode {
        Located(model, path: "").mapMembers { section, entries in
            guard Normalizer.serviceSections.contains(section) else { return entries.node }
            let own = Set(
                (file?.documents ?? []).flatMap { $0.root[key: section]?.objectMembers ?? [] }.map(\.node.offset)
            )
            return entries.mapMembers { _, service in
                if own.contains(service.node.offset), service["image"] == nil, service["build"] == nil {
                    context.warn("has no effect, because the project has no such service", at: service)
                    return nil
                }
                return service.mapMembers { key, list in
                    guard let removed = service[removalKey]?[key] else { return key == removalKey ? nil : list.node }
                    guard list.node.arrayElements != nil else {
                        return context.reject(removed, "is not a list; remove a key with \"KEY: !reset null\"")
                    }
                    let names = Set(removed.items.compactMap(context.text))
                    return list.mapItems { name(of: $0.node).map(names.contains) == true ? nil : $0.node }
                }
            }
        }
    }
}

extension ComposeValue {
    /// The edit that removes this key, or this item of a service's list; empty if an override file cannot address it.
    var removal: [OverrideEdit] {
        guard isItem else { return keys.map { [OverrideEdit(keys: $0)] } ?? [] }
        guard let keys, keys.count == 3, let name = OverrideFile.name(of: node) else { return [] }
        return [OverrideEdit(keys: [keys[0], keys[1], OverrideFile.removalKey, keys[2]], item: name)]
    }

    /// The edit that adds an item to a list of this service.
    func adding(_ item: String, to list: String) -> [OverrideEdit] {
        keys.map { [OverrideEdit(keys: $0 + [list], item: item)] } ?? []
    }
}
