import FoundationEssentials
package import StellarAPI
import StellarCore
import StellarState
import SwiftProtobuf

/// Creates, lists and revokes join tokens.
package struct Tokens: Sendable {
    private static let defaultLifetime = Duration.seconds(86_400)
    /// Enough for a script that installs many nodes.
    private static let maximumUses: UInt32 = 1000

    package var identity: NodeIdentity
    package var records: AccessRecords

    package func create(
        _ request: AccessCreateTokenRequest,
        by caller: String
    ) async throws -> AccessCreateTokenResponse {
        let lifetime = request.hasLifetime ? request.lifetime.duration : Self.defaultLifetime
        guard lifetime > .zero else { throw StellarError(.invalidArgument, "the lifetime must be greater than 0") }
        guard request.uses <= Self.maximumUses else {
            throw StellarError(.invalidArgument, "a token can have at most \(Self.maximumUses) uses")
        }
        let made = JoinToken(authority: try identity.authority)
        let token = AccessToken.with {
            ($0.id, $0.uses, $0.createdBy) = (made.id, max(1, request.uses), caller)
            ($0.expiry.seconds, $0.hash) = (WallClock.now() + lifetime.components.seconds, Data(made.hash))
        }
        try await records.setToken(made.id, token)
        return .with { ($0.text, $0.token) = (made.text, token.shown) }
    }

    package func revoke(_ id: String) async throws {
        guard records.token(id) != nil else { throw StellarError(.notFound, "token \(id) not found") }
        try await records.setToken(id, nil)
    }

    /// Returns the tokens that have not expired.
    package func list() -> [AccessToken] {
        let now = WallClock.now()
        return records.allTokens().filter { $0.expiry.seconds > now }.map(\.shown)
    }
}

extension AccessToken {
    /// The token without its hash, for display.
    fileprivate var shown: AccessToken {
        var token = self
        token.hash = Data()
        return token
    }
}
