import FoundationEssentials
package import Logging
package import StellarAPI
package import StellarCore
package import StellarGossip
import StellarPlatform
package import StellarRPC
package import StellarRPCProtobuf
package import StellarState
package import StellarSystem
import SwiftProtobuf
import Synchronization

/// Admits new nodes to the cluster: with a token, during the admission window, or after an operator approves them.
///
/// ```
///  new host                              this node
///  key, commitment, token  ──▶
///                          ◀──  nonce
///  nonce                   ──▶           both compute the code
///                          ◀──  code     only if an operator must approve
///                          ◀──  certificate, authority, gossip keys
/// ```
package final class Admissions: Sendable {
    package typealias Requests = RPCRequests<AccessJoinRequest>
    package typealias Responses = RPCResponseWriter<AccessJoinResponse>

    /// The maximum number of hosts that can wait for approval at this node. Each one holds a call open.
    static let maximumWaiting = 64
    /// The maximum number of waiting hosts per IP address. It allows for a few hosts behind a NAT.
    static let maximumWaitingOfAddress = 8
    /// The maximum duration of a waiting call. The host then sends a new request.
    static let waitLimit = Duration.seconds(3600)
    /// The timeout for the handshake, which takes two round trips.
    static let greetingLimit = Duration.seconds(10)

    /// How often to check whether an operator has opened the admission window for a waiting host.
    private static let windowPeriod = Duration.seconds(1)

    /// The number of nodes that are told of each use of a token at once.
    private static let tokenWitnesses = 3

    private struct Waiting: Sendable {
        var host: AccessWaitingHost
        var code: AdmissionCode
        var isAdmitted = false
        let change: Alarm
    }

    private let identity: NodeIdentity
    private let records: AccessRecords
    private let mode: AdmissionPolicy
    /// The name of the cluster's overlay; nil if it uses `routes` although nobody chose that.
    private let overlay: String?
    private let keys: @Sendable () async -> [GossipKey]
    private let members: @Sendable () async -> [ClusterMember]
    /// Whether a caller is eligible for the admission window (``NearbyHosts``).
    private let isNear: @Sendable (Caller) async -> Bool
    private let events: EventLog?
    private let clock: HostClock
    private let logger: Logger
    private let rate = Mutex(JoinRate())
    private let waiting = Mutex<[UInt64: Waiting]>([:])
    private let turn = KeyedLock<String>()

    package init(
        identity: NodeIdentity,
        records: AccessRecords,
        mode: AdmissionPolicy,
        overlay: String?,
        keys: @escaping @Sendable () async -> [GossipKey],
        members: @escaping @Sendable () async -> [ClusterMember],
        isNear: @escaping @Sendable (Caller) async -> Bool,
        events: EventLog? = nil,
        clock: HostClock = .system,
        logger: Logger
    ) {
        self.clock = clock
        self.overlay = overlay
        (self.identity, self.records, self.mode, self.events) = (identity, records, mode, events)
        (self.keys, self.members, self.isNear, self.logger) = (keys, members, isNear, logger)
    }

    // MARK: Join requests

    package func join(_ requests: Requests, _ responses: Responses, _ caller: Caller) async throws {
        let address = try count(caller)
        let (hello, nonces) = try await greet(requests, responses)
        let (authority, key) = (try identity.authority, Array(hello.publicKey))
        let code = AdmissionCode(authority: authority, publicKey: key, nonces: nonces)
        try await check(hello.name)
        let nodes = records.store.machines + [identity.own.name]
        let usesWireGuard: Bool = overlay == "wireguard"
        if let refusal = JoinCheck.refusal(of: hello, from: address, usesWireGuard: usesWireGuard, nodes: nodes) {
            throw StellarError(.invalidArgument, refusal)
        }
        let reason = try await reason(for: hello, caller) { [self] in
            try await responses.send(.with { $0.code = code.text })
            try await wait(for: hello, code, caller, address)
        }
        // Another host may have taken the name during the wait.
        try await check(hello.name)
        logger.notice(
            "admitted a node",
            metadata: ["node": "\(hello.name)", "address": "\(address)", "reason": "\(reason)"]
        )
        events?.add(
            .nodeAdmitted,
            of: CallLog.subject,
            "admitted node \(hello.name) at \(address): \(reason)",
            fields: ["node": hello.name]
        )
        try await records.setRemoved(hello.name, false)
        let own = AccessIdentity(cluster: identity.own.cluster, role: .node, name: hello.name)
        let expiry = identity.clock.now.expiry
        let certificate = try authority.issue(own, publicKey: key, expiry: expiry)
        try await Credentials(identity: identity, records: records).register(
            node: AccessCredential(node: own, publicKey: key, expiry: expiry)
        )
        let gossipKeys = await keys().map { Data($0.bytes) }
        let peer = records.allCredentials().first { $0.fingerprint == identity.fingerprint }
        try await responses.send(
            .with {
                $0.admission.certificate = certificate
                $0.admission.authorityCertificate = authority.certificate
                $0.admission.authorityKey = authority.key
                $0.admission.gossipKeys = gossipKeys
                if let peer { $0.admission.peer = peer }
                $0.admission.overlay = overlay ?? ""
            }
        )
    }

    /// Applies the rate limit to an unauthenticated request.
    ///
    /// - Returns: The caller's IP address.
    private func count(_ caller: Caller) throws -> String {
        let address = HostPort(caller.address)?.host ?? caller.address
        guard rate.withLock({ $0.allows(address, now: clock.now) }) else {
            throw StellarError(.resourceExhausted, "too many join requests; try again in a moment")
        }
        return address
    }

    /// Performs the handshake. It has a timeout because anyone can open this call.
    private func greet(
        _ requests: Requests,
        _ responses: Responses
    ) async throws -> (hello: AccessJoinRequest.Hello, nonces: (host: [UInt8], node: [UInt8])) {
        let late = StellarError(.deadlineExceeded, "timed out waiting for the joining node to identify itself")
        return try await clock.withTimeout(Self.greetingLimit, throwing: late) {
            guard case .hello(let hello)? = try await requests.next()?.step else {
                throw StellarError(.invalidArgument, "invalid join request: the first message must be a hello")
            }
            try Self.validate(hello)
            let own = AdmissionCode.nonce()
            try await responses.send(.with { $0.nonce = Data(own) })
            guard case .nonce(let nonce)? = try await requests.next()?.step,
                nonce.count == AdmissionCode.nonceBytes,
                AdmissionCode.commitment(to: Array(nonce)) == Array(hello.commitment)
            else {
                throw StellarError(
                    .invalidArgument,
                    "invalid join request: the nonce does not match its commitment"
                )
            }
            return (hello, (Array(nonce), own))
        }
    }

    /// Validates the request early, so that a host that could never get a certificate does not wait for approval.
    package static func validate(_ hello: AccessJoinRequest.Hello) throws(StellarError) {
        guard NodeName.isValid(hello.name) else { throw StellarError(.invalidArgument, "invalid node name") }
        do {
            _ = try PublicKey(Array(hello.publicKey))
        } catch {
            throw StellarError(.invalidArgument, "public_key: \(error)")
        }
    }

    /// Returns the gossip state of the node with this name, or nil if there is none.
    private func state(_ name: String) async -> ClusterMember.State? {
        await members().first { $0.name == name }?.state
    }

    private func check(_ name: String) async throws {
        // A suspect node may still be alive, and admitting its name again would revoke its key for good.
        guard name != identity.own.name, ![.alive, .suspect].contains(await state(name)) else {
            throw StellarError(
                .alreadyExists,
                "a live node named \(name) already exists; choose another name with --node-name. To replace that node, "
                    + "stop it and then approve this one with \(Remedy("cluster", "admit"))."
            )
        }
    }

    /// - Returns: The reason for the admission, for the log.
    private func reason(
        for hello: AccessJoinRequest.Hello,
        _ caller: Caller,
        wait: () async throws -> Void
    ) async throws -> String {
        if !hello.token.isEmpty { return "token \(try await use(JoinToken(hello.token)).id)" }
        if mode == .token {
            throw StellarError(
                .permissionDenied,
                "this cluster requires a join token; create one with: \(Remedy("cluster", "token"))"
            )
        }
        if await windowAdmits(hello, from: caller) { return "admission window" }
        try await wait()
        return "approved by an operator or a new admission window"
    }

    /// Whether the admission window admits a host. It never admits a known name, because the host would take over that node.
    private func windowAdmits(_ hello: AccessJoinRequest.Hello, from caller: Caller) async -> Bool {
        let windows = NearbyHosts.usesPrivateAddresses(caller) ? AccessRecords.Window.allCases : [.manual]
        guard mode == .window, records.windowEnd(of: windows, now: WallClock.now()) != nil, await isNear(caller) else {
            return false
        }
        return await state(hello.name) == nil && !records.knows(node: hello.name, in: identity.own.cluster)
    }

    /// A warning for the log and `cluster health`; nil unless this node admits hosts without approval.
    package var windowWarning: String? {
        let now = WallClock.now()
        guard mode == .window, let end = records.windowEnd(now: now) else { return nil }
        let networks = records.windowEnd(of: [.manual], now: now) == nil ? "private network" : "network"
        return
            "the admission window is open until \(WallClock.rfc3339(end)): any host on a directly connected \(networks) "
            + "can join and control the cluster; to close it: \(Remedy("cluster", "admission", "close"))"
    }

    /// Validates a token and consumes one use.
    ///
    /// Gossip is slower than a second use at another node, so every use syncs with the same few nodes before and after. Two
    /// nodes can still both consume the last use during a network partition, or at the same instant.
    private func use(_ token: JoinToken) async throws -> AccessToken {
        // A client without a valid token must not cause any syncing.
        _ = try validRecord(of: token)
        let live = await members().filter { $0.state == .alive }.ranked(for: token.id, by: \.name)
        let witnesses = live.prefix(Self.tokenWitnesses).map(\.name).filter { $0 != identity.own.name }
        await records.store.sync(with: witnesses)
        let used = try await turn.withLock(token.id) {
            var known = try validRecord(of: token)
            known.uses -= 1
            try await records.setToken(token.id, known.uses > 0 ? known : nil)
            return known
        }
        await records.store.sync(with: witnesses)
        return used
    }

    private func validRecord(of token: JoinToken) throws -> AccessToken {
        guard token.isFor(try identity.authority), let known = records.token(token.id),
            Digest.isEqual(Array(known.hash), token.hash), known.uses > 0,
            known.expiry.seconds > WallClock.now()
        else {
            throw StellarError(
                .permissionDenied,
                "the token is unknown, used up or expired; create a new one"
            )
        }
        return known
    }

    private func wait(
        for hello: AccessJoinRequest.Hello,
        _ code: AdmissionCode,
        _ caller: Caller,
        _ address: String
    ) async throws {
        let name = hello.name
        let host = AccessWaitingHost.with {
            ($0.name, $0.code, $0.address, $0.node) = (name, code.text, address, identity.own.name)
            $0.since.seconds = WallClock.now()
        }
        var random = SystemRandomNumberGenerator()
        let id = random.next()
        let change = waiting.withLock { waiting -> Alarm? in
            let ofAddress = waiting.values.count { $0.host.address == address }
            guard waiting.count < Self.maximumWaiting, ofAddress < Self.maximumWaitingOfAddress else { return nil }
            let host = Waiting(host: host, code: code, change: Alarm(clock: clock))
            waiting[id] = host
            return host.change
        }
        guard let change else { throw StellarError(.resourceExhausted, "too many nodes are waiting to be admitted") }
        defer { waiting.withLock { _ = $0.removeValue(forKey: id) } }
        logger.notice(
            "a node is waiting to be admitted",
            metadata: [
                "node": "\(name)", "address": "\(address)",
                "command": "\(Remedy("cluster", "admit", name, code.text).commandLine())",
            ]
        )
        let end = clock.now + Self.waitLimit
        while clock.now < end, !Task.isCancelled {
            if waiting.withLock({ $0[id]?.isAdmitted == true }) { return }
            if await windowAdmits(hello, from: caller) { return }
            change.set(clock.now + Self.windowPeriod)
            await change.wait()
        }
        try Task.checkCancellation()
        throw StellarError(.deadlineExceeded, "timed out waiting for an operator to admit \(name)")
    }

    // MARK: Operator approval

    /// Returns the hosts that are waiting for approval at this node, oldest first.
    package func waitingHosts() -> [AccessWaitingHost] {
        waiting.withLock { $0.values.map(\.host) }.sorted { ($0.since.seconds, $0.name) < ($1.since.seconds, $1.name) }
    }

    /// Admits the host with this name and code.
    ///
    /// - Throws: `StellarError`: `notFound` if no host with this name is waiting here, or `invalidArgument` if the
    ///   code does not match.
    package func admit(_ name: String, code: String) throws {
        let found = waiting.withLock { $0.filter { $0.value.host.name == name } }
        guard !found.isEmpty else { throw StellarError(.notFound, "no node named \(name) is waiting to be admitted") }
        guard let (id, host) = found.first(where: { $0.value.code.matches(code) }) else {
            throw StellarError(
                .invalidArgument,
                "the code does not match the request from \(name); if that node's log does show \(code), its "
                    + "connection is being intercepted, so do not admit it"
            )
        }
        waiting.withLock { $0[id]?.isAdmitted = true }
        host.change.wake()
    }
}
