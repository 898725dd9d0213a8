/// One setting that differs between two versions of an app or a service.
package struct FieldChange: Sendable, Hashable {
    /// Stands for a value that the field table marks as secret.
    package static let mask = "(secret)"

    /// The path in the app file, such as `resources.memory`, `endpoints[0].port` or `process.env.PATH`.
    package var field: String
    /// JSON text or ``mask``; nil if the file does not set the field.
    package var old: String?
    package var new: String?
}

extension Service {
    /// The settings that differ from an earlier version, with secret values masked.
    package func fieldChanges(since earlier: Service) -> [FieldChange] {
        let old = Settings(of: AppFile.node(of: earlier), visible: AppFile.node(of: earlier.redacted))
        let new = Settings(of: AppFile.node(of: self), visible: AppFile.node(of: redacted))
        return new.changes(since: old)
    }
}

extension App {
    /// The settings of the app itself that differ from an earlier version. Services are not compared.
    package func fieldChanges(since earlier: App) -> [FieldChange] {
        let old = AppFile.node(of: earlier, services: [])
        let new = AppFile.node(of: self, services: [])
        return Settings(of: new, visible: new).changes(since: Settings(of: old, visible: old))
    }
}

/// A document flattened into JSON texts by path.
private struct Settings {
    private let values: [String: String]
    private let visibleValues: [String: String]

    /// - Parameter visible: the same document without its secrets.
    init(of node: JSONNode, visible: JSONNode) {
        values = Dictionary(Self.flatten(node, at: "")) { _, last in last }
        visibleValues = Dictionary(Self.flatten(visible, at: "")) { _, last in last }
    }

    func changes(since old: Settings) -> [FieldChange] {
        let paths = Set(values.keys).union(old.values.keys)
        return paths.filter { path in
            guard values[path] != old.values[path] else { return false }
            // If an empty object gains or loses members, only the members are listed.
            return (values[path] ?? old.values[path]) != "{}" || !paths.contains { $0.hasPrefix(path + ".") }
        }.sorted().map { FieldChange(field: $0, old: old.text(at: $0), new: text(at: $0)) }
    }

    private func text(at path: String) -> String? {
        values[path].map { $0 == visibleValues[path] ? $0.maskingURLPasswords : FieldChange.mask }
    }

    private static func flatten(_ node: JSONNode, at path: String) -> [(String, String)] {
        switch node.value {
        case .object(let members) where !members.isEmpty:
            return members.flatMap { flatten($0.node, at: path.isEmpty ? $0.name : "\(path).\($0.name)") }
        case .array(let elements) where path.hasSuffix(".env") || path == "labels":
            return elements.enumerated().map { index, element in
                // Split on bytes, because a combining mark after the "=" would hide it from a search by character.
                guard case .string(let text) = element.value,
                    case let parts = text.utf8.split(separator: 0x3D, maxSplits: 1, omittingEmptySubsequences: false),
                    parts.count == 2
                else { return ("\(path)[\(index)]", element.text(indented: false)) }
                let value = JSONNode(.string(String(decoding: parts[1], as: UTF8.self)))
                return ("\(path).\(String(decoding: parts[0], as: UTF8.self))", value.text(indented: false))
            }
        case .array(let elements) where path == "files":
            // Name each file by its destination, which says more than its position.
            return elements.flatMap { element -> [(String, String)] in
                guard case .object(let members) = element.value,
                    case .string(let destination)? = members.first(where: { $0.name == "destination" })?.node.value
                else { return [] }
                return [("files[\(destination)]", element.text(indented: false))]
            }
        case .array(let elements) where elements.contains { if case .object = $0.value { true } else { false } }:
            return elements.enumerated().flatMap { flatten($1, at: "\(path)[\($0)]") }
        default:
            return [(path, node.text(indented: false))]
        }
    }
}
