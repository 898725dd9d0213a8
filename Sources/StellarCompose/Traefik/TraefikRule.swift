/// Parses the rule of a Traefik 2 or 3 router: https://doc.traefik.io/traefik/routing/routers/#rule.
struct TraefikRule {
    /// One alternative of a rule. It matches no request outside its host and path prefix.
    struct Match {
        /// nil for any host.
        var host: String?
        var prefix = ""
        /// The matchers that narrow it further, which an endpoint cannot express.
        var otherMatchers: Set<String> = []

        /// The prefix as an endpoint's path.
        var path: String { prefix.hasSuffix("/") ? String(prefix.dropLast()) : prefix }

        /// The requests that both match; nil if there are none.
        func intersection(_ other: Match) -> Match? {
            guard host == nil || other.host == nil || host == other.host,
                prefix.hasPrefix(other.prefix) || other.prefix.hasPrefix(prefix)
            else { return nil }
            return Match(
                host: host ?? other.host,
                prefix: prefix.hasPrefix(other.prefix) ? prefix : other.prefix,
                otherMatchers: otherMatchers.union(other.otherMatchers)
            )
        }
    }

    /// These bound the stack and the work, since `&&` multiplies alternatives. Real rules are far smaller.
    private static let maximumDepth = 8
    private static let maximumMatches = 64
    private static let maximumBytes = 4096

    private var rest: Substring

    /// Returns the alternatives of a rule; nil if it is malformed, is too large or can never match.
    static func parse(_ text: String) -> [Match]? {
        var parser = TraefikRule(rest: text[...])
        guard text.utf8.count <= maximumBytes, let matches = parser.alternatives(depth: 0) else { return nil }
        return parser.rest.allSatisfy(\.isWhitespace) && !matches.isEmpty ? matches : nil
    }

    private mutating func take(_ token: String) -> Bool {
        rest = rest.drop(while: \.isWhitespace)
        guard rest.hasPrefix(token) else { return false }
        rest = rest.dropFirst(token.count)
        return true
    }

    private mutating func alternatives(depth: Int) -> [Match]? {
        var all: [Match] = []
        repeat {
            var matches = [Match()]
            repeat {
                guard let next = operand(depth: depth), all.count + matches.count * next.count <= Self.maximumMatches
                else { return nil }
                matches = matches.flatMap { next.compactMap($0.intersection) }
            } while take("&&")
            all += matches
        } while take("||")
        return all
    }

    private mutating func operand(depth: Int) -> [Match]? {
        guard depth < Self.maximumDepth else { return nil }
        if take("!") { return operand(depth: depth + 1).map { _ in [Match(otherMatchers: ["!"])] } }
        if take("(") {
            let inner = alternatives(depth: depth + 1)
            return take(")") ? inner : nil
        }
        let name = String(rest.prefix(while: \.isLetter))
        guard take(name), take("(") else { return nil }
        var arguments: [String] = []
        repeat {
            guard let quote = ["`", "\""].first(where: { take($0) }) else { return nil }
            let argument = rest.prefix { String($0) != quote }
            rest = rest[argument.endIndex...]
            guard take(quote), quote == "`" || !argument.contains("\\") else { return nil }
            arguments.append(String(argument))
        } while take(",")
        return take(")") ? arguments.map { Self.match(name, argument: $0) } : nil
    }

    private static func match(_ name: String, argument: String) -> Match {
        // In Traefik 2, a path can contain a pattern in braces.
        let literal = String(argument.prefix { $0 != "{" })
        switch name.lowercased() {
        case "host" where !argument.contains("*"), "hostheader" where !argument.contains("*"):
            return Match(host: (argument.hasSuffix(".") ? argument.dropLast() : argument[...]).lowercased())
        case "pathprefix" where literal == argument: return Match(prefix: argument)
        case "path", "pathprefix": return Match(prefix: literal, otherMatchers: ["\(name)(`\(argument)`)"])
        default: return Match(otherMatchers: [name])
        }
    }
}
