package import StellarCore

/// A type that can be the key of a ``Table``.
package protocol TableKey: Sendable, Hashable {
    /// Parses a key from its text form in the store; nil if the text is not a valid key.
    init?(keyText: String)
    var keyText: String { get }
    /// The parent of a ``NestedKey``, or the whole of any other key.
    var firstComponent: String { get }
}

extension TableKey {
    package var firstComponent: String { keyText }
}

extension TableKey where Self: LosslessStringConvertible {
    package init?(keyText: String) { self.init(keyText) }
    package var keyText: String { description }
}

extension String: TableKey {}
extension ContainerID: TableKey {}
extension IPv4Address: TableKey {}
extension IPv4Subnet: TableKey {}
extension VolumeID: TableKey {}

/// The key of a table that has only one record.
package enum SingleKey: TableKey {
    case only

    package init?(keyText: String) {
        guard keyText.isEmpty else { return nil }
        self = .only
    }

    package var keyText: String { "" }
}

/// A key of the form `parent/child`, such as a node and one of its volumes. Records can be listed by parent.
package struct NestedKey<Child: TableKey>: TableKey {
    package var parent: String
    package var child: Child

    package init(_ parent: String, _ child: Child) {
        self.parent = parent
        self.child = child
    }

    package init?(keyText: String) {
        guard let slash = keyText.utf8.firstIndex(of: UInt8(ascii: "/")),
            let child = Child(keyText: String(decoding: keyText.utf8[slash...].dropFirst(), as: UTF8.self))
        else { return nil }
        let parent = String(decoding: keyText.utf8[..<slash], as: UTF8.self)
        self.init(parent.unescapedKeyComponent, child)
    }

    package var keyText: String { Self.prefix(of: parent) + child.keyText }
    package var firstComponent: String { parent }

    /// The prefix shared by all keys with this parent.
    static func prefix(of parent: String) -> String { parent.escapedKeyComponent + "/" }
}

extension String {
    /// The text with its slashes percent-encoded. They separate the components of a key, but a node's name may contain them.
    var escapedKeyComponent: String {
        guard utf8.contains(where: { $0 == UInt8(ascii: "%") || $0 == UInt8(ascii: "/") }) else { return self }
        return replacing("%", with: "%25").replacing("/", with: "%2F")
    }

    var unescapedKeyComponent: String {
        utf8.contains(UInt8(ascii: "%")) ? replacing("%2F", with: "/").replacing("%25", with: "%") : self
    }
}
