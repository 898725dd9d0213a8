/// A JSON value (RFC 8259) and its position in the document.
///
/// Member order, duplicate members and the text of numbers are preserved, so that errors can be reported precisely.
package struct JSONNode: Sendable, Hashable {
    package var value: Value
    /// The byte offset of the value. In a tree that was not parsed, any number that increases in document order.
    package var offset: Int

    package init(_ value: Value, offset: Int = 0) {
        self.value = value
        self.offset = offset
    }

    package enum Value: Sendable, Hashable {
        case null
        case bool(Bool)
        /// The text of the number, in JSON's grammar.
        case number(String)
        case string(String)
        case array([JSONNode])
        case object([Member])
    }

    package struct Member: Sendable, Hashable {
        package var name: String
        /// The offset of the name's first byte.
        package var offset: Int
        package var node: JSONNode

        package init(_ name: String, _ node: JSONNode, offset: Int = 0) {
            self.name = name
            self.node = node
            self.offset = offset
        }
    }

    /// A description of the value for type errors, such as `a string ("yes")`.
    package var typeDescription: String {
        switch value {
        case .null: "null"
        case .bool(let value): "\(value)"
        case .number(let text): "a number (\(text.prefix(40)))"
        case .string(let text): "a string (\(quoted(text)))"
        case .array: "a list"
        case .object: "an object"
        }
    }
}

/// A syntax error in a JSON document.
package struct JSONSyntaxError: Error, Sendable, Hashable {
    package var message: String
    /// The byte offset of the error.
    package var offset: Int

    package init(message: String, offset: Int) {
        self.message = message
        self.offset = offset
    }
}

extension JSONNode {
    /// Returns a copy with offsets that increase in document order. Use this for a tree that was built in code.
    package func numbered() -> JSONNode {
        var next = 0
        return numbered(&next)
    }

    private func numbered(_ next: inout Int) -> JSONNode {
        next += 1
        let offset = next
        switch value {
        case .array(let elements):
            return JSONNode(.array(elements.map { $0.numbered(&next) }), offset: offset)
        case .object(let members):
            let numbered = members.map { member in
                next += 1
                let offset = next
                return Member(member.name, member.node.numbered(&next), offset: offset)
            }
            return JSONNode(.object(numbered), offset: offset)
        default:
            return JSONNode(value, offset: offset)
        }
    }
}

extension JSONNode {
    package var objectMembers: [Member]? {
        if case .object(let members) = value { members } else { nil }
    }

    package var arrayElements: [JSONNode]? {
        if case .array(let elements) = value { elements } else { nil }
    }

    /// The member of an object with this name.
    package subscript(name: String) -> JSONNode? { objectMembers?.first { $0.name == name }?.node }

    /// The text of a string or a number.
    package var scalar: String? {
        switch value {
        case .string(let text), .number(let text): text
        default: nil
        }
    }
}

extension JSONNode {
    /// Creates an object whose members keep the given order.
    package static func dictionary(_ members: [(String, JSONNode)]) -> JSONNode {
        JSONNode(.object(members.map { Member($0.0, $0.1) }))
    }
}
