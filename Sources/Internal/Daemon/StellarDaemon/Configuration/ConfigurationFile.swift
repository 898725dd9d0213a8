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
        let text: TextFile = TextFile(bytes)
        let root: JSONNode
        do {
            root = try JSONReader.read(text.validated(), maximumSize: maximumBytes)
        } catch {
            var positions = TextPositions(in: text.bytes)
            let place = positions.position(of: error.offset)
            throw ConfigurationError(["\(name): line \(place.line), column \(place.column): \(error.message)"])
        }
        guard case .object(let members) = root.value else {
            throw ConfigurationError(["\(name): expected an object, found \(root.typeDescription)"])
        }
        var problems: [String] = []
        var seen: Set<String> = []
        for member in members where !DaemonSettings.ignoredKeys.contains(member.name.lowercased()) {
            guard let known = DaemonSettings.all.first(where: { $0.key.lowercased() == member.name.lowercased() })
            else {
                problems.append("\(name): \(member.name): unknown key\(suggestion(member.name))")
                continue
            }
            guard seen.insert(known.key).inserted else {
                problems.append("\(name): \(known.key): given twice")
                continue
            }
            // The original Stellar is written in Go, which encodes a missing list or map as null.
            if case .null = member.node.value { continue }
            do {
                try known.set(member.node, named: "\(name): \(known.key)", in: &configuration)
            } catch {
                problems += error.problems
            }
        }
        guard problems.isEmpty else { throw ConfigurationError(problems) }
    }

    /// Formats a configuration as a file, with the indentation and key order of the original Stellar.
    package static func text(_ configuration: DaemonConfiguration) -> String {
        let members = DaemonSettings.all.filter { $0.help != nil }.map {
            JSONNode.Member($0.key, $0.json(in: configuration))
        }
        return JSONNode(.object(members)).text(indented: true)
    }

    /// A line for each listed key, with its type, flag, default and description, separated by tabs.
    package static var reference: [String] {
        DaemonSettings.all.compactMap { setting in
            let flag = setting.flag.map { "`--\($0.name)`" } ?? ""
            return setting.help.map { "`\(setting.key)`\t\(setting.kind)\t\(flag)\t\(setting.defaultText)\t\($0)" }
        }
    }

    private static func suggestion(_ name: String) -> String {
        let wanted = name.lowercased()
        let close = DaemonSettings.all.map(\.key).filter { known in
            known.lowercased().contains(wanted) || wanted.contains(known.lowercased())
        }
        return close.isEmpty ? "" : "; did you mean \(close.joined(separator: " or "))?"
    }
}
