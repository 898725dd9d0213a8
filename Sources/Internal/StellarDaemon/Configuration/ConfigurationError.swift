/// All problems found in a configuration.
package struct ConfigurationError: Error, Sendable, Hashable, CustomStringConvertible {
    /// One line per problem, which names the key or flag and says how to fix it.
    package var problems: [String]

    package init(_ problems: [String]) {
        self.problems = problems
    }

    /// One problem per line.
    package var description: String { problems.joined(separator: "\n") }
}
