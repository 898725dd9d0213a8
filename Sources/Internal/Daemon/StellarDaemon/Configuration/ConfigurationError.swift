package import StellarCore
import StellarSystem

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

extension ConfigurationError: StellarErrorConvertible {
    package var stellarError: StellarError { StellarError(.invalidArgument, description) }
}

extension DaemonExitStatus {
    /// Creates the exit status for an error.
    package init(of error: any Error) {
        switch error {
        case let error as StartError: self = error.status
        case is ConfigurationError: self = .badConfiguration
        default: self = .failure
        }
    }

}
