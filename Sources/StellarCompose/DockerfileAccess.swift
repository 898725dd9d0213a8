import StellarCore

/// The images and directories that a Dockerfile uses, for a builder that does not confine `RUN --mount`.
///
/// Only plain forms are accepted, because the builder expands quotes and variables even in the name of a flag.
package struct DockerfileAccess {
    /// The reason why a build cannot be shown to be harmless.
    package struct Doubt: Error {
        package let reason: String

        package init(_ reason: String) { self.reason = reason }
    }

    /// Every cache is compared with every other one.
    private static let maximumCaches = 256
    private static let mountOptions: [String: Set<String>] = [
        "bind": ["source", "from"], "cache": ["id", "sharing", "mode", "uid", "gid"], "tmpfs": ["size"],
        "secret": ["id", "required", "mode", "uid", "gid"], "ssh": ["id", "required", "mode", "uid", "gid"],
    ]

    /// The names that are neither stages nor contexts. An image can add instructions with `ONBUILD`.
    package private(set) var images: Set<String> = []
    /// The read-only mounts, relative to the context. They must not be links.
    package private(set) var contextPaths: Set<String> = []
    /// The cache mounts, relative to the builder's cache directory. They must not be links.
    package private(set) var cachePaths: Set<String> = []
    private var stages: [String?] = []
    /// The arguments before the first stage. A value that is not certain contains `$`.
    private var variables: [String: String] = [:]

    private let contexts: [String: String]

    /// - Parameter contexts: The additional contexts by name: absolute paths, or images that the caller checks.
    package init(of file: Dockerfile, contexts: [String: String] = [:]) throws(Doubt) {
        self.contexts = contexts
        guard file.isUnambiguous else {
            throw Doubt("its Dockerfile has here-documents, an escape directive or unusual characters")
        }
        let given = Dictionary(file.arguments.map { (Dockerfile.split($0).name, $0) }) { _, _ in "" }
        for instruction in file.instructions {
            let words = instruction.split(whereSeparator: \.isWhitespace).map(String.init)
            guard let keyword = words.first else { continue }
            guard Self.isPlain(keyword), words.last?.last != "\\",
                accepts(keyword.uppercased(), words.dropFirst(), given: given)
            else {
                throw Doubt("sctl cannot check \(quoted(instruction))")
            }
        }
    }

    private mutating func accepts(_ keyword: String, _ words: ArraySlice<String>, given: [String: String]) -> Bool {
        let flags = words.prefix { $0.hasPrefix("--") }
        switch keyword {
        case "ONBUILD": return false
        case "ARG" where stages.isEmpty:
            for word in words {
                let name = Dockerfile.split(word).name
                guard Self.isPlain(name) else { return false }
                let value = (given[name] ?? word).wholeMatch(of: /\w+=("?)([^"]*)\1/).map { String($0.2) }
                let isBuiltIn = name.wholeMatch(of: /(TARGET|BUILD)(PLATFORM|OS|ARCH|VARIANT)/) != nil
                variables[name] = words.count == 1 && variables[name] == nil && !isBuiltIn ? value ?? "$" : "$"
            }
            return true
        case "FROM":
            let rest = Array(words.dropFirst(flags.count))
            guard flags.allSatisfy({ $0.wholeMatch(of: /--platform=[\w\/${}]+/) != nil }),
                rest.count == 1 || rest.count == 3 && rest[1].lowercased() == "as"
            else { return false }
            let name = rest[0].replacing(/\$\{(\w+)\}|\$(\w+)/) { [variables] in
                variables[String($0.1 ?? $0.2 ?? "")].flatMap { $0.utf8.count <= 255 ? $0 : nil } ?? "$"
            }
            // In these cases, Buildah uses an image of the same name instead of the stage or context.
            if contexts[name]?.isAbsolutePath == true || name != rest[0] && isLocal(name) { return false }
            defer { stages.append(rest.dropFirst(2).first) }
            return name == "scratch" || addSource(name)
        case "COPY":
            return flags.map(Dockerfile.split).allSatisfy {
                $0.name != "--from" || Int($0.value) != nil || addSource($0.value)
            }
        case "RUN":
            return flags.allSatisfy { flag in
                let (name, value) = Dockerfile.split(flag)
                return Self.isPlain(flag) && (name == "--network" || name == "--mount" && addMount(value))
            }
        default: return true
        }
    }

    private func isLocal(_ name: String) -> Bool { stages.contains(name) || contexts[name] != nil }

    private mutating func addSource(_ name: String) -> Bool {
        if !isLocal(name) { images.insert(name) }
        return Self.isPlain(name) && !name.hasPrefix("-")
    }

    private mutating func addMount(_ text: String) -> Bool {
        let aliases = ["dst": "target", "destination": "target", "src": "source"]
        let pairs = text.split(separator: ",").filter { $0 != "ro" && $0 != "readonly" }.map {
            Dockerfile.split(String($0))
        }
        let options = Dictionary(pairs.map { (aliases[$0.name] ?? $0.name, $0.value) }) { $1 }
        let type = options["type"] ?? ""
        guard text.hasPrefix("type="), options.count == pairs.count,
            !options.values.contains(where: { $0.contains("..") || $0.contains("=") }),
            Self.mountOptions[type]?.union(["type", "target"]).isSuperset(of: options.keys) == true
        else { return false }
        // A link in a stage or an image cannot be seen from here.
        if let from = options["from"] { return options["source"] == nil && addSource(from) }
        if let source = options["source"] { contextPaths.insert(source) }
        guard type == "cache" else { return true }
        // The lock file is inside the cache, where a step can replace it with a link.
        guard options["sharing", default: "shared"] == "shared" else { return false }
        guard let key = options["id"] ?? options["target"].flatMap({ $0.isAbsolutePath ? $0 : nil }) else {
            return false
        }
        let path = LexicalPath.absolute(key, in: "/")
        cachePaths.insert(path)
        // One step could put a link into the outer cache, for the next step to mount.
        return path != "/" && cachePaths.count <= Self.maximumCaches
            && !cachePaths.contains { $0.isPath(below: path) || path.isPath(below: $0) }
    }

    private static func isPlain(_ word: String) -> Bool {
        !word.isEmpty && word.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "-_.,:/@=+".contains($0)) }
    }
}
