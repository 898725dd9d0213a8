extension App: Codable {
    /// Decodes an app from an app file's object, such as the output of `sctl config -o json` or the `definition` in the
    /// output of `sctl inspect`.
    ///
    /// An app that a cluster has accepted must stay readable, so this does not apply every rule. Call ``validate()``, or
    /// use `AppFile.parse`, whose errors have line numbers.
    ///
    /// - Throws: ``AppFileErrors`` if the app has an unknown field or a malformed value, because ignoring a setting can be
    ///   unsafe. `DecodingError` if it is larger than ``AppFile/maximumSize``, or nested more than 64 levels deep.
    public init(from decoder: any Decoder) throws {
        self = try AppFile.decodeStored(JSONNode(decodedFrom: decoder))
    }

    /// Encodes the app as the object that ``AppFile/encode(_:)`` writes. The encoder decides the order of the keys.
    public func encode(to encoder: any Encoder) throws {
        try AppFile.node(of: self).write(to: encoder)
    }
}

extension Service: Codable {
    /// Decodes one element of an app file's `services`, by the same rules as ``App/init(from:)``.
    public init(from decoder: any Decoder) throws {
        self = try AppFile.decodeStoredService(JSONNode(decodedFrom: decoder))
    }

    /// Encodes the service as an element of an app file's `services`.
    public func encode(to encoder: any Encoder) throws {
        try AppFile.node(of: self).write(to: encoder)
    }
}

extension AppFile {
    /// The `userInfo` of a coder that keeps each app and service in one string, which holds its JSON without white space.
    ///
    /// The store uses this. A `Decoder` reveals the type of a value only by trial and error, which is much slower than
    /// ``JSONReader``.
    package static let embeddedAsText: [CodingUserInfoKey: any Sendable] =
        CodingUserInfoKey(rawValue: "stellar.app-as-text").map { [$0: true] } ?? [:]
}

extension [CodingUserInfoKey: Any] {
    fileprivate var embedsAppsAsText: Bool { AppFile.embeddedAsText.keys.contains { self[$0] != nil } }
}

extension JSONNode {
    fileprivate init(decodedFrom decoder: any Decoder) throws {
        if decoder.userInfo.embedsAppsAsText {
            self = try JSONReader.read(Array(String(from: decoder).utf8), maximumSize: AppFile.maximumSize)
            return
        }
        let node = try CodedNode(from: decoder).node
        guard node.text(indented: false).utf8.count <= AppFile.maximumSize else {
            throw decoder.corrupted("the value has more than \(AppFile.maximumSize) bytes")
        }
        self = node.numbered()
    }

    fileprivate func write(to encoder: any Encoder) throws {
        guard encoder.userInfo.embedsAppsAsText else { return try CodedNode(self).encode(to: encoder) }
        try text(indented: false).encode(to: encoder)
    }
}

/// Passes any JSON value through a coder. Objects are coded as dictionaries, so a coder's key strategy cannot rename a field.
package struct CodedNode: Codable {
    package let node: JSONNode

    package init(_ node: JSONNode) { self.node = node }

    package init(from decoder: any Decoder) throws {
        guard decoder.codingPath.count <= JSONReader.maximumDepth else {
            throw decoder.corrupted("values are nested more than \(JSONReader.maximumDepth) deep")
        }
        let container = try decoder.singleValueContainer()
        if container.decodeNil() {
            node = JSONNode(.null)
        } else if let text = try? container.decode(String.self) {
            node = JSONNode(.string(text))
        } else if let flag = try? container.decode(Bool.self) {
            node = JSONNode(.bool(flag))
        } else if (try? decoder.unkeyedContainer()) != nil {
            node = JSONNode(.array(try container.decode([Self].self).map(\.node)))
        } else if let number = Self.number(in: container) {
            node = JSONNode(.number(number))
        } else {
            node = .dictionary(
                try container.decode([String: Self].self).sorted { $0.key < $1.key }.map { ($0, $1.node) }
            )
        }
    }

    /// Tries integers first, because a `Double` would round a large size.
    private static func number(in container: any SingleValueDecodingContainer) -> String? {
        (try? container.decode(Int64.self))?.description ?? (try? container.decode(UInt64.self))?.description
            ?? (try? container.decode(Double.self))?.description
    }

    package func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        switch node.value {
        case .null: try container.encodeNil()
        case .bool(let flag): try container.encode(flag)
        case .string(let text): try container.encode(text)
        case .number(let text):
            if let number = Int64(text) { return try container.encode(number) }
            if let number = UInt64(text) { try container.encode(number) } else { try container.encode(Double(text)) }
        case .array(let elements): try container.encode(elements.map(Self.init))
        case .object(let members):
            try container.encode(Dictionary(members.map { ($0.name, Self($0.node)) }) { _, last in last })
        }
    }
}

extension Decoder {
    fileprivate func corrupted(_ message: String) -> DecodingError {
        .dataCorrupted(.init(codingPath: codingPath, debugDescription: message))
    }
}
