package import StellarCore

/// A failure with an image; its message names the image and the fix.
package struct ImageError: Error, Sendable, Hashable, CustomStringConvertible {
    /// The kinds of failure, each with its own gRPC code.
    package enum Kind: Sendable, Hashable {
        /// The reference or a configuration file is invalid.
        case invalid
        /// The registry does not have the image, tag or layer, or none for this platform.
        case notFound
        /// The credentials are missing or were rejected.
        case unauthorized
        /// The registry or the network does not respond; a retry may help.
        case unavailable
        /// The content does not match its digest.
        case corrupt
        /// The image's format is not supported.
        case unsupported
        /// The image exceeds a limit.
        case tooLarge
        /// The client that pushes the image has disconnected or stalled.
        case interrupted
    }

    package let kind: Kind
    package let message: String

    package init(_ kind: Kind, _ message: String) {
        self.kind = kind
        self.message = message
    }

    package static func notOnAnyNode(_ reference: ImageReference) -> Self {
        Self(
            .notFound,
            "no reachable node has the image \(reference); push it again, or start a node that has it. If you have backups: \(Remedy("backups", "restore", "APP", "--images"))"
        )
    }

    package var description: String { message }

    /// The gRPC code that a client receives.
    package var code: StellarError.Code {
        switch kind {
        case .invalid: .invalidArgument
        case .notFound: .notFound
        case .unauthorized: .unauthenticated
        case .unavailable: .unavailable
        case .corrupt: .dataLoss
        case .unsupported: .failedPrecondition
        case .tooLarge: .resourceExhausted
        case .interrupted: .aborted
        }
    }
}
