/// What a ``Field`` says about a member of an object, whatever its value.
struct FieldOutline: Sendable {
    /// The name in the app file.
    var name: String
    /// The schema, with the member's description.
    var schema: JSONSchema
    var isRequired: Bool = false
    /// Whether the member's own row can require the admin role.
    var isPrivileged: Bool = false
    /// The feature level that added the member; nil if every node knows it.
    var level: UInt32?
    /// The members of the object, or of each object in the list, that this member holds.
    var members: [FieldOutline] = []

    /// This member and all members below it, each with the names that lead to it.
    var flattened: [(path: [String], outline: FieldOutline)] {
        [([name], self)] + members.flatMap(\.flattened).map { ([name] + $0.path, $0.outline) }
    }
}

/// A setting of a service that the nodes below a feature level cannot read.
package struct AddedSetting: Sendable {
    package var name: String
    package var level: UInt32
    package var isUsed: @Sendable (Service) -> Bool

    package init(name: String, level: UInt32, isUsed: @escaping @Sendable (Service) -> Bool) {
        self.name = name
        self.level = level
        self.isUsed = isUsed
    }

    /// The members of nested objects whose rows have a level.
    package static let nestedFields: [AddedSetting] = ServiceField.all.flatMap(\.addedSettings)
}

extension ServiceField {
    /// A member counts as used if it is encoded, because that is what an older node fails on.
    var addedSettings: [AddedSetting] {
        row.outlines.flatMap(\.flattened).compactMap { path, outline in
            guard let level = outline.level else { return nil }
            return AddedSetting(name: path.joined(separator: "."), level: level) { service in
                AppFile.node(of: service, fields: [self]).hasMember(at: path[...])
            }
        }
    }
}

extension JSONNode {
    /// Whether the names lead to a member. In a list, they may continue in any element.
    func hasMember(at path: ArraySlice<String>) -> Bool {
        guard let name = path.first else { return true }
        if let elements = arrayElements { return elements.contains { $0.hasMember(at: path) } }
        return self[name]?.hasMember(at: path.dropFirst()) ?? false
    }
}
