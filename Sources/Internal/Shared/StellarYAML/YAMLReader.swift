package import StellarCore

/// Reads a YAML document into a `JSONNode` whose offsets point into the YAML text.
///
/// Aliases and merge keys (`<<`) are expanded. An unquoted value is null, a boolean or a number only if it is spelled
/// `null`, `~`, `true`, `false` or like a JSON number. So `no`, `22:22` and `0755` stay strings.
package struct YAMLReader {
    /// The maximum number of keys and values, after aliases are expanded.
    package static let maximumValues = 1_000_000

    /// The documents of a file.
    package struct Stream {
        package var documents: [JSONNode] = []
        /// The tags of the nodes that have one, by the offset of the node.
        package var tags: [Int: String] = [:]
    }

    /// The size of a node after aliases are expanded.
    private struct Size {
        var values = 0
        var bytes = 0
    }

    private struct Anchor {
        var node: JSONNode
        var size: Size
        var height: Int
    }

    private let parser: YAMLParser
    private let maximumSize: Int
    private let allowedTags: Set<String>
    private var tags: [Int: String] = [:]
    private var anchors: [String: Anchor] = [:]
    private var total = Size()
    /// The deepest level of nesting inside the node that is being read.
    private var deepest = 0

    /// Reads a document in UTF-8.
    ///
    /// - Parameters:
    ///   - bytes: The YAML text.
    ///   - maximumSize: The limit in bytes for the text, and for its keys and values after aliases are expanded.
    /// - Throws: The first error: bad syntax, a duplicate key, an unsupported tag, a second document or an exceeded limit.
    package static func read(_ bytes: [UInt8], maximumSize: Int) throws(JSONSyntaxError) -> JSONNode {
        var reader = try YAMLReader(bytes: bytes, maximumSize: maximumSize, allowedTags: [], firstOffset: 0)
        guard case .documentStart = try reader.parser.next().kind else {
            throw JSONSyntaxError(message: "the document is empty", offset: 0)
        }
        let node = try reader.node(startingWith: reader.parser.next(), depth: 0)
        _ = try reader.parser.next()  // The end of the document.
        let following = try reader.parser.next()
        guard case .end = following.kind else {
            throw JSONSyntaxError(message: "a file can contain only one YAML document", offset: following.offset)
        }
        return node
    }

    /// Reads all documents of a file. The limits apply to the file as a whole.
    ///
    /// - Parameters:
    ///   - bytes: The YAML text.
    ///   - maximumSize: The limit in bytes for the text, and for its keys and values after aliases are expanded.
    ///   - allowedTags: Tags to accept besides `!!str`. They are reported, and do not affect the values.
    ///   - firstOffset: The offset of the first byte, for nodes and errors.
    /// - Throws: The first error: bad syntax, a duplicate key, an unsupported tag or an exceeded limit.
    package static func readStream(
        _ bytes: [UInt8],
        maximumSize: Int,
        allowedTags: Set<String>,
        firstOffset: Int
    ) throws(JSONSyntaxError) -> Stream {
        var reader = try Self(
            bytes: bytes,
            maximumSize: maximumSize,
            allowedTags: allowedTags,
            firstOffset: firstOffset
        )
        var documents: [JSONNode] = []
        while case .documentStart = try reader.parser.next().kind {
            documents.append(try reader.node(startingWith: reader.parser.next(), depth: 0))
            _ = try reader.parser.next()  // The end of the document.
        }
        return Stream(documents: documents, tags: reader.tags)
    }

    private init(bytes: [UInt8], maximumSize: Int, allowedTags: Set<String>, firstOffset: Int) throws(JSONSyntaxError) {
        guard bytes.count <= maximumSize else {
            let message = "the document is larger than the limit of \(maximumSize) bytes"
            throw JSONSyntaxError(message: message, offset: firstOffset)
        }
        self.parser = YAMLParser(bytes: bytes, firstOffset: firstOffset)
        self.maximumSize = maximumSize
        self.allowedTags = allowedTags
    }

    /// Reads a node that is inside `depth` lists and mappings, and records its anchor.
    private mutating func node(startingWith event: YAMLParser.Event, depth: Int) throws(JSONSyntaxError) -> JSONNode {
        var event = event
        if let tag = event.tag, allowedTags.contains(tag) { tags[event.offset] = event.tag.take() }
        let before = total
        let deepestOutside = deepest
        deepest = depth
        let node = JSONNode(try value(startingWith: event, depth: depth), offset: event.offset)
        if let name = event.anchor {
            let size = Size(values: total.values - before.values, bytes: total.bytes - before.bytes)
            anchors[name] = Anchor(node: node, size: size, height: deepest - depth)
        }
        deepest = max(deepest, deepestOutside)
        return node
    }

    private mutating func value(
        startingWith event: YAMLParser.Event,
        depth: Int
    ) throws(JSONSyntaxError) -> JSONNode.Value {
        if case .scalar(let text, let isPlain) = event.kind, event.tag == nil || event.tag == "tag:yaml.org,2002:str" {
            try count(Size(values: 1, bytes: text.utf8.count), depth: depth, at: event.offset)
            return isPlain && event.tag == nil ? Self.value(ofPlain: text) : .string(text)
        }
        if let tag = event.tag {
            let shown = quoted(tag.replacing("tag:yaml.org,2002:", with: "!!"))
            let message = "the YAML tag \(shown) is not supported; put a value that starts with ! in quotes"
            throw JSONSyntaxError(message: message, offset: event.offset)
        }
        if case .alias(let name) = event.kind {
            // An anchor is recorded when its node ends, so an alias cannot form a cycle.
            guard let anchor = anchors[name] else {
                let message = "the anchor \(quoted(name)) must be defined before it is used"
                throw JSONSyntaxError(message: message, offset: event.offset)
            }
            try count(anchor.size, depth: depth + anchor.height, at: event.offset)
            tags[event.offset] = tags[anchor.node.offset]
            return anchor.node.value
        }
        try count(Size(values: 1), depth: depth + 1, at: event.offset)
        if case .mappingStart = event.kind { return .object(try members(depth: depth + 1)) }
        var elements: [JSONNode] = []
        while let next = try nextInCollection() { elements.append(try node(startingWith: next, depth: depth + 1)) }
        return .array(elements)
    }

    private func nextInCollection() throws(JSONSyntaxError) -> YAMLParser.Event? {
        let event = try parser.next()
        if case .end = event.kind { return nil }
        return event
    }

    /// Reads the members of a mapping. Its own keys override merged ones, and earlier merged keys override later ones.
    private mutating func members(depth: Int) throws(JSONSyntaxError) -> [JSONNode.Member] {
        var members: [JSONNode.Member] = []
        var merged: [JSONNode.Member] = []
        var names: Set<String> = []
        while let key = try nextInCollection() {
            guard let (name, isPlain) = text(ofKey: key) else {
                throw JSONSyntaxError(message: "a key must be a string", offset: key.offset)
            }
            guard names.insert(name).inserted else {
                throw JSONSyntaxError(message: "the key \(quoted(name)) is given twice; keep one", offset: key.offset)
            }
            _ = try node(startingWith: key, depth: depth)
            let value = try node(startingWith: parser.next(), depth: depth)
            if name == "<<", isPlain {
                merged = try Self.members(toMerge: value)
            } else {
                members.append(JSONNode.Member(name, value, offset: key.offset))
            }
        }
        return members + merged.filter { names.insert($0.name).inserted }
    }

    private func text(ofKey key: YAMLParser.Event) -> (name: String, isPlain: Bool)? {
        if case .scalar(let name, let isPlain) = key.kind { return (name, isPlain) }
        guard case .alias(let anchor) = key.kind, case .string(let name)? = anchors[anchor]?.node.value else {
            return nil
        }
        return (name, false)
    }

    private static func members(toMerge node: JSONNode) throws(JSONSyntaxError) -> [JSONNode.Member] {
        let sources = if case .array(let elements) = node.value { elements } else { [node] }
        var merged: [JSONNode.Member] = []
        for source in sources {
            guard case .object(let members) = source.value else {
                let message = "<< needs a mapping or a list of mappings, not \(source.typeDescription)"
                throw JSONSyntaxError(message: message, offset: source.offset)
            }
            merged += members
        }
        return merged
    }

    /// Adds a node to the totals, and checks the limits.
    private mutating func count(_ size: Size, depth: Int, at offset: Int) throws(JSONSyntaxError) {
        total.values += size.values
        total.bytes += size.bytes
        deepest = max(deepest, depth)
        guard depth <= JSONReader.maximumDepth else {
            let message = "the document is nested more than \(JSONReader.maximumDepth) levels deep"
            throw JSONSyntaxError(message: message, offset: offset)
        }
        guard total.values <= Self.maximumValues, total.bytes <= maximumSize else {
            let limit = "\(Self.maximumValues) values or \(maximumSize) bytes"
            throw JSONSyntaxError(message: "the document expands to more than \(limit)", offset: offset)
        }
    }

    private static func value(ofPlain text: String) -> JSONNode.Value {
        switch text {
        case "", "~", "null", "Null", "NULL": return .null
        case "true", "True", "TRUE": return .bool(true)
        case "false", "False", "FALSE": return .bool(false)
        default:
            guard text.utf8.allSatisfy("0123456789+-.eE".utf8.contains),
                let number = try? JSONReader.read(Array(text.utf8), maximumSize: .max)
            else { return .string(text) }
            return number.value
        }
    }
}
