package import StellarAPI
import StellarCore
import StellarPlatform
package import StellarRPC
package import StellarState
import StellarStore
package import StellarSystem
import SwiftProtobuf
import Synchronization

/// Issues, verifies and revokes the tokens of the HTTP gateway. They are replicated, so every node accepts them.
package struct BearerTokens: Sendable {
    private static let prefix = "stb1-"
    private static let secretBytes = 20
    /// In seconds.
    static let linkLifetime: Int64 = 5 * 60
    static let sessionLifetime: Int64 = 12 * 3600
    /// The maximum number of sessions per login. Creating another one ends the oldest.
    static let maximumSessions = 20

    private let store: any StoreBackend
    private let cluster: String
    private let authority: @Sendable () throws -> String
    private let clock: HostClock
    /// Keeps two simultaneous requests from using the same link.
    private let lock = AsyncLock()
    private let recentLinks = RecentLinks()

    /// - Parameters:
    ///   - cluster: The cluster's id. Tokens of other clusters are not valid.
    ///   - authority: Returns the current CA's key. A token ends with it, even one that was granted on a node that missed
    ///     the rotation. While this throws, no token is valid or made.
    package init(
        store: any StoreBackend,
        cluster: String,
        authority: @escaping @Sendable () throws -> String,
        clock: HostClock
    ) {
        self.authority = authority
        self.store = store
        self.cluster = cluster
        self.clock = clock
    }

    // MARK: Dashboard logins

    /// Returns the code of a login link, for a session with the requester's rights that ends no later than its certificate.
    package func createLink(for requester: Requester, caller: Caller, needsTunnel: Bool) async throws -> String {
        let name = !requester.name.isEmpty ? requester.name : caller.user == 0 ? "root" : "anonymous"
        var owner = AccessIdentity(
            cluster: cluster,
            role: requester.role == .node ? .admin : requester.role,
            name: name
        )
        owner.apps = caller.identity?.apps ?? []
        let now = clock.unixSeconds
        let end = min(now + Self.sessionLifetime, caller.certificate?.expiry ?? .max)
        var link = BearerToken(kind: .link, identity: owner.uri, createdAt: now, expiresAt: end)
        link.needsTunnel = needsTunnel
        try recentLinks.count(link)
        link.certificate = caller.certificate?.fingerprint
        return try await lock.withLock { [link] in
            let own = store.rows(in: Tables.bearerTokens)
                .filter { $0.value.kind != .api && $0.value.identity == link.identity }.sorted { $0.stamp > $1.stamp }
            return try await add(link, deleting: own.dropFirst(Self.maximumSessions - 1).map(\.key))
        }
    }

    /// Exchanges the code of a link for a session token; nil if the code is unknown, expired or used.
    package func startSession(code: String) async throws -> String? {
        guard record(of: code)?.kind == .link else { return nil }
        return try await lock.withLock {
            guard var session = record(of: code) else { return nil }
            session.kind = .session
            return try await add(session, deleting: [key(of: code)])
        }
    }

    package func endSession(token: String) async throws {
        guard record(of: token)?.kind == .session else { return }
        try await store.write([Tables.bearerTokens.delete(key(of: token))])
    }

    // MARK: API tokens

    /// - Parameter expiry: Seconds since 1970.
    package func grant(to owner: AccessIdentity, expiry: Int64, by caller: String) async throws -> String {
        var token = BearerToken(kind: .api, identity: owner.uri, createdAt: clock.unixSeconds, expiresAt: expiry)
        token.createdBy = caller
        return try await add(token, deleting: [])
    }

    /// The API tokens, for `sctl access list`.
    package var credentials: [AccessCredential] { Self.credentials(in: store) }

    package static func credentials(in store: any StoreBackend) -> [AccessCredential] {
        store.rows(in: Tables.bearerTokens).compactMap { row in
            guard row.value.kind == .api, let owner = AccessIdentity(uri: row.value.identity) else { return nil }
            return .with {
                $0.name = owner.name
                $0.role = owner.role.rawValue
                $0.apps = owner.apps
                $0.createdBy = row.value.createdBy
                $0.created.seconds = row.value.createdAt
                $0.expiry.seconds = row.value.expiresAt
                $0.fingerprint = row.key
            }
        }
    }

    // MARK: All kinds

    /// The owner of a session or API token; nil if the token is unknown, expired or revoked.
    package func owner(of token: String, inTunnel: Bool) -> AccessIdentity? {
        guard let record = record(of: token), record.kind != .link, inTunnel || !record.needsTunnel else { return nil }
        return AccessIdentity(uri: record.identity)
    }

    /// Deletes the matching tokens, and returns whether there were any.
    @discardableResult
    package func revoke(where isRevoked: (BearerToken) -> Bool) async throws -> Bool {
        let keys = store.rows(in: Tables.bearerTokens).filter { isRevoked($0.value) }.map(\.key)
        if !keys.isEmpty { try await store.write(keys.map(Tables.bearerTokens.delete)) }
        return !keys.isEmpty
    }

    private func record(of token: String) -> BearerToken? {
        guard let key = try? key(of: token), let record = store.get(key, from: Tables.bearerTokens),
            !hasExpired(record),
            AccessIdentity(uri: record.identity)?.cluster == cluster
        else { return nil }
        // A node that was cut off may have created the session after its login was revoked.
        return record.certificate.map(AccessRecords(store: store).isRevoked) == true ? nil : record
    }

    private func hasExpired(_ token: BearerToken) -> Bool {
        let now = clock.unixSeconds
        return now >= token.expiresAt || token.kind == .link && now - Self.linkLifetime >= token.createdAt
    }

    /// Stores a new token and returns its text. Also deletes expired tokens.
    private func add(_ token: BearerToken, deleting keys: [String]) async throws -> String {
        var random = RandomSource.system
        let text = Self.prefix + Base32.text(random.bytes(Self.secretBytes))
        let expired = store.rows(in: Tables.bearerTokens).filter { hasExpired($0.value) }.map(\.key)
        let deletes = Set(keys + expired).sorted().map(Tables.bearerTokens.delete)
        try await store.write(deletes + [Tables.bearerTokens.put(token, at: key(of: text))])
        return text
    }

    private func key(of token: String) throws -> String {
        Digest.sha256(Array((try authority().filter { !$0.isWhitespace } + token).utf8)).hexadecimal
    }
}

extension BearerTokens {
    package init(store: any StoreBackend, identity: NodeIdentity, clock: HostClock) {
        self.init(
            store: store,
            cluster: identity.own.cluster,
            authority: { try identity.authority.key },
            clock: clock
        )
    }
}

/// Limits how fast a login creates links. Any role may do so, and each link leaves a tombstone in the store.
private final class RecentLinks: Sendable {
    private static let limit = 30
    /// In seconds.
    private static let window: Int64 = 600

    private let links = Mutex<[BearerToken]>([])

    func count(_ link: BearerToken) throws(StellarError) {
        let isAllowed = links.withLock { links in
            links.removeAll { abs($0.createdAt - link.createdAt) >= Self.window }
            guard links.count(where: { $0.identity == link.identity }) < Self.limit else { return false }
            links.append(link)
            return true
        }
        guard isAllowed else {
            throw StellarError(.resourceExhausted, "too many login links; try again in ten minutes")
        }
    }
}
