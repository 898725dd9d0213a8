/// One setting that differs between two versions of an app or a service.
public struct FieldChange: Sendable, Hashable {
    /// The text `(secret)`, which stands for a value that can be secret, such as that of an environment variable.
    public static let mask = "(secret)"

    /// The path in the app file, such as `resources.memory`, `endpoints[0].port` or `process.env.PATH`.
    public var field: String
    /// The earlier value as JSON text, such as `8080` or `"30s"`, or ``mask``. It is `nil` if the field had its default.
    public var old: String?
    /// The later value, in the same form as ``old``.
    public var new: String?

    /// The values that a list of changes shows. It has ``mask`` in place of the others.
    package enum Detail: Sendable {
        /// Only the settings that the view role can read.
        case settings
        /// Also commands and labels, except for the passwords in their URLs.
        case freeText
        case everything
    }
}

/// The differences between two versions of an app. Create one with ``App/difference(from:)``.
public struct AppDifference: Sendable, Hashable {
    /// The sorted names of the services that only the later version has.
    public let addedServices: [String]
    /// The sorted names of the services that only the earlier version has.
    public let removedServices: [String]
    /// The changes to each service that both versions have, by service name and sorted by field. An unchanged service has
    /// no entry.
    public let changedServices: [String: [FieldChange]]
    /// The changes to the app's own name, labels and secrets, sorted by field.
    public let changedFields: [FieldChange]

    /// Whether the two versions have the same settings.
    public var isEmpty: Bool {
        addedServices.isEmpty && removedServices.isEmpty && changedServices.isEmpty && changedFields.isEmpty
    }
}

extension Service {
    /// The settings that differ from an earlier version, with secret values masked.
    package func fieldChanges(since earlier: Service, showing detail: FieldChange.Detail = .freeText) -> [FieldChange] {
        settings(showing: detail).changes(since: earlier.settings(showing: detail))
    }

    private func settings(showing detail: FieldChange.Detail) -> Settings {
        let visible: Service? =
            switch detail {
            case .settings: withoutFreeText
            case .freeText: redacted
            case .everything: nil
            }
        return Settings(of: AppFile.node(of: self), visible: visible.map { AppFile.node(of: $0) })
    }
}

extension App {
    /// Returns the differences from an earlier version of the app, with the fields that `sctl deploy --dry-run` lists.
    ///
    /// Variables and passwords are masked. Unlike in a dry run, commands and labels are not.
    ///
    /// The order of services and of environment variables is ignored. Image names are compared as text, so call
    /// ``validated()`` first on an app that you built in code. To find the replicas that a change recreates, use
    /// ``PlacementPlan``.
    public func difference(from earlier: App) -> AppDifference {
        let old = Dictionary(earlier.services.map { ($0.name, $0) }) { first, _ in first }
        let new = Dictionary(services.map { ($0.name, $0) }) { first, _ in first }
        return AppDifference(
            addedServices: new.keys.filter { old[$0] == nil }.sorted(),
            removedServices: old.keys.filter { new[$0] == nil }.sorted(),
            changedServices: new.compactMapValues { service in
                old[service.name].map { service.fieldChanges(since: $0) }?.nonEmpty
            },
            changedFields: fieldChanges(since: earlier)
        )
    }

    /// The settings of the app itself that differ from an earlier version. Services are not compared.
    package func fieldChanges(since earlier: App, showing detail: FieldChange.Detail = .freeText) -> [FieldChange] {
        settings(showing: detail).changes(since: earlier.settings(showing: detail))
    }

    private func settings(showing detail: FieldChange.Detail) -> Settings {
        var visible: App = self
        if detail == .settings { visible.labels = labels.withoutUsersValues }
        return Settings(
            of: AppFile.node(of: self, services: []),
            visible: detail == .everything ? nil : AppFile.node(of: visible, services: [])
        )
    }
}

/// A document flattened into JSON texts by path.
private struct Settings {
    private let values: [String: String]
    private let visibleValues: [String: String]?

    /// - Parameter visible: the same document without its secrets; nil to mask nothing.
    init(of node: JSONNode, visible: JSONNode?) {
        values = Dictionary(Self.flatten(node, at: "")) { _, last in last }
        visibleValues = visible.map { Dictionary(Self.flatten($0, at: "")) { _, last in last } }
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
        guard let visibleValues else { return values[path] }
        return values[path].map { $0 == visibleValues[path] ? $0.maskingURLPasswords : FieldChange.mask }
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
