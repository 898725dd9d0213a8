import StellarCore

/// The little that a deploy needs to know about a Dockerfile (https://docs.docker.com/reference/dockerfile/).
package struct Dockerfile: Sendable {
    /// The instructions, each on one line.
    private(set) var instructions: [String] = []
    /// The values of build arguments, as `NAME=VALUE`.
    let arguments: [String]
    /// False if the file has here-documents or another escape character, which this type does not parse.
    private let isUnderstood: Bool
    /// Whether a builder is certain to split the file into the same instructions and words. Buildah takes some invalid bytes for spaces.
    let isUnambiguous: Bool

    package init(_ text: String, arguments: [String]) {
        self.arguments = arguments
        isUnderstood = !text.contains("<<") && !text.contains("`\n") && !text.contains("`\r\n")
        isUnambiguous =
            !text.lowercased().contains(/#\s*escape\s*=|<<-?["'\w]/)
            && text.allSatisfy { character in
                [" ", "\t", "\n", "\r\n"].contains(character)
                    || !character.unicodeScalars.contains {
                        $0.properties.isWhitespace || $0 == "\u{fffd}" || $0.isASCII && !character.isASCII
                    }
            }
        var pending = ""
        for line in text.trimmingPrefix("\u{feff}").split(whereSeparator: { $0 == "\n" || $0 == "\r\n" }) {
            guard let last = line.lastIndex(where: { !$0.isWhitespace }), line.first(where: { !$0.isWhitespace }) != "#"
            else { continue }
            pending += line[last] == "\\" ? line[..<last] : line
            if line[last] != "\\" { instructions.append(exchange(&pending, with: "")) }
        }
        if !pending.isEmpty { instructions.append(pending) }
    }

    /// The images and stages that `FROM`, `COPY --from` and `RUN --mount` name.
    package var sources: [String] {
        var variables = Dictionary(arguments.map(Self.split)) { $1 }
        var names: [String] = []
        let variable = /\$\{?(\w+)(?::-([^}]*))?\}?/
        for instruction in instructions {
            let words = instruction.split { $0.isWhitespace || $0 == "," }.dropFirst().map { word in
                String(word).replacing(variable) { (variables[String($0.1)] ?? String($0.2 ?? "")).prefix(255) }
            }
            switch Self.keyword(of: instruction) {
            case "ARG": variables.merge(words.map(Self.split).filter { !$0.value.isEmpty }) { given, _ in given }
            case "FROM": names += words.filter { !$0.hasPrefix("--") }.prefix(1).map(Self.unquoted)
            default: names += words.map(Self.split).filter { ["--from", "from"].contains($0.name) }.map(\.value)
            }
        }
        return names
    }

    /// Whether a `RUN --mount` may use the context `name`.
    package func mounts(_ name: String) -> Bool {
        instructions.contains { Self.keyword(of: $0) == "RUN" && Self.unquoted($0).contains("from=\(name)") }
    }

    /// The instructions as they were parsed, without comments and line continuations.
    package var normalizedText: String { instructions.map { $0 + "\n" }.joined() }

    package var hasArguments: Bool { instructions.contains { Self.keyword(of: $0) == "ARG" } }

    /// The file with a `LABEL` after each `ARG` of a stage, which changes with the values; nil if it cannot be rewritten.
    ///
    /// The cache of Buildah 1.28 compares instructions such as `ENV A=$A` before it expands them, and so keeps an old value.
    package var withArgumentLabels: String? {
        guard isUnderstood else { return nil }
        // FNV-1a of the declarations so far, and of the values given for them.
        var hash = ""
        var isInStage = false
        var text = ""
        for instruction in instructions {
            text += instruction + "\n"
            isInStage = isInStage || Self.keyword(of: instruction) == "FROM"
            guard Self.keyword(of: instruction) == "ARG" else { continue }
            let values = arguments.filter { instruction.contains(Self.split($0).name) }.sorted()
            hash = fingerprint(of: ([hash, instruction] + values).joined(separator: "\0"))
            if isInStage { text += "LABEL stellar.build-arguments=\(hash)\n" }
        }
        return text
    }

    private static func keyword(of instruction: String) -> String {
        instruction.drop(while: \.isWhitespace).prefix { !$0.isWhitespace }.uppercased()
    }

    static func split(_ assignment: String) -> (name: String, value: String) {
        (String(assignment.prefix { $0 != "=" }), unquoted(String(assignment.drop { $0 != "=" }.dropFirst())))
    }

    private static func unquoted(_ word: String) -> String { word.filter { $0 != "\"" && $0 != "'" } }
}
