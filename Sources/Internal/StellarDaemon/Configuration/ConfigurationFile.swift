import StellarCore

/// Reads and writes the daemon's JSON configuration file. Keys are optional and case-insensitive.
package enum ConfigurationFile {
    /// The size limit of the file. Real files are about a page long.
    package static let maximumBytes = 1 << 20

    /// Applies the file's settings to a configuration.
    ///
    /// - Parameters:
    ///   - bytes: The file's content.
    ///   - name: The file's name, for errors.
    ///   - configuration: The configuration to change. Settings that the file omits keep their values.
    /// - Throws: All problems at once, each like `PATH: Peers[1]: expected a string, found a number (3)`.
    package static func apply(
        _ bytes: [UInt8],
        name: String,
        to configuration: inout DaemonConfiguration
    ) throws(ConfigurationError) {
        let root: JSONNode
        do {
            root = try JSONReader.read(bytes, maximumSize: maximumBytes)
        } catch {
            var positions = TextPositions(in: bytes)
            let place = positions.position(of: error.offset)
            throw ConfigurationError(["\(name): line \(place.line), column \(place.column): \(error.message)"])
        }
        guard case .object(let members) = root.value else {
            throw ConfigurationError(["\(name): expected an object, found \(root.typeDescription)"])
        }
        var problems: [String] = []
        var seen: Set<String> = []
        for member in members {
            guard let known = ConfigurationMember.all.first(where: { $0.name.lowercased() == member.name.lowercased() })
            else {
                problems.append("\(name): \(member.name): unknown key\(suggestion(member.name))")
                continue
            }
            guard seen.insert(known.name).inserted else {
                problems.append("\(name): \(known.name): given twice")
                continue
            }
            // The original Stellar is written in Go, which encodes a missing list or map as null.
            if case .null = member.node.value { continue }
            do {
                try known.apply(member.node, to: &configuration)
            } catch {
                problems.append("\(name): \(error.problem)")
            }
        }
        guard problems.isEmpty else { throw ConfigurationError(problems) }
    }

    /// Formats a configuration as a file, with the indentation and key order of the original Stellar.
    package static func text(_ configuration: DaemonConfiguration) -> String {
        let members = ConfigurationMember.all.map { JSONNode.Member($0.name, $0.node(of: configuration)) }
        return JSONNode(.object(members)).text(indented: true)
    }

    private static func suggestion(_ name: String) -> String {
        let wanted = name.lowercased()
        let close = ConfigurationMember.all.map(\.name).filter { known in
            known.lowercased().contains(wanted) || wanted.contains(known.lowercased())
        }
        return close.isEmpty ? "" : "; did you mean \(close.joined(separator: " or "))?"
    }
}

/// The reason why a key's value is invalid.
private struct MemberProblem: Error {
    var problem: String
}

extension ConfigurationMember {
    fileprivate func apply(_ node: JSONNode, to configuration: inout DaemonConfiguration) throws(MemberProblem) {
        switch value {
        case .string(let path): configuration[keyPath: path] = try string(node)
        case .bool(let path):
            guard case .bool(let value) = node.value else { throw wrong("true or false", node) }
            configuration[keyPath: path] = value
        case .port(let path):
            guard case .number(let text) = node.value else { throw wrong("a number", node) }
            guard let port = Int(text), (1...65_535).contains(port) else {
                throw MemberProblem(problem: "\(name): \(text) is not a port (1-65535)")
            }
            configuration[keyPath: path] = port
        case .strings(let path):
            guard case .array(let elements) = node.value else { throw wrong("a list of strings", node) }
            var strings: [String] = []
            for (index, element) in elements.enumerated() {
                strings.append(try string(element, at: "\(name)[\(index)]"))
            }
            configuration[keyPath: path] = strings
        case .map(let path):
            guard case .object(let members) = node.value else { throw wrong("an object of strings", node) }
            var map: [String: String] = [:]
            for member in members { map[member.name] = try string(member.node, at: "\(name).\(member.name)") }
            configuration[keyPath: path] = map
        case .duration(let path):
            let text = try string(node)
            guard let duration = GoDuration.parse(text), duration > .zero else {
                throw MemberProblem(problem: "\(name): \"\(text)\" is not a duration such as 5s or 1m30s")
            }
            configuration[keyPath: path] = duration
        case .choice(let choice):
            if let problem = choice.apply(try string(node), to: &configuration) {
                throw MemberProblem(problem: "\(name): \(problem)")
            }
        case .number(let path, let range):
            guard case .number(let text) = node.value else { throw wrong("a number", node) }
            guard let number = Int(text), range.contains(number) else {
                throw MemberProblem(problem: "\(name): \(text) is not in \(range.lowerBound)-\(range.upperBound)")
            }
            configuration[keyPath: path] = number
        }
    }

    fileprivate func node(of configuration: DaemonConfiguration) -> JSONNode {
        switch value {
        case .string(let path): return JSONNode(.string(configuration[keyPath: path]))
        case .bool(let path): return JSONNode(.bool(configuration[keyPath: path]))
        case .port(let path): return JSONNode(.number(String(configuration[keyPath: path])))
        case .strings(let path):
            return JSONNode(.array(configuration[keyPath: path].map { JSONNode(.string($0)) }))
        case .map(let path):
            let map = configuration[keyPath: path].sorted { $0.key < $1.key }
            guard !map.isEmpty else { return JSONNode(.null) }
            return JSONNode(.object(map.map { JSONNode.Member($0.key, JSONNode(.string($0.value))) }))
        case .duration(let path): return JSONNode(.string(GoDuration.format(configuration[keyPath: path])))
        case .choice(let choice): return JSONNode(.string(choice.get(configuration)))
        case .number(let path, _): return JSONNode(.number(String(configuration[keyPath: path])))
        }
    }

    private func string(_ node: JSONNode, at path: String? = nil) throws(MemberProblem) -> String {
        guard case .string(let text) = node.value else { throw wrong("a string", node, at: path) }
        return text
    }

    private func wrong(_ expected: String, _ node: JSONNode, at path: String? = nil) -> MemberProblem {
        MemberProblem(problem: "\(path ?? name): expected \(expected), found \(node.typeDescription)")
    }
}
