import Logging
import StellarGossip
import StellarRPC
import StellarState
import StellarStore
import StellarSystem

/// This node's part in the certificates of all nodes: their proxies work as if they had one storage.
///
/// ```
/// Caddy ──► DataDir/proxy/storage ◄──► store, encrypted ◄──► the other nodes
/// ```
///
/// So every node serves every host, answers the challenges of each other's orders, and a new one has all certificates before its
/// first request. It needs a key that only the nodes have, which is that of gossip. Without one each node has its own certificates.
actor SharedCertificates {
    private let storage: CaddyStorage
    private let store: any StorePort
    private let keys: @Sendable () async -> [GossipKey]
    /// The names of the live nodes.
    private let nodes: @Sendable () async -> [String]
    private let clock: HostClock
    private let logger: Logger
    /// Held while storage and store are compared.
    private let turn = KeyedLock<Int>()

    /// Entries of the store that were decrypted, and when their files were written; nil for those that no key fits.
    private var known: [SharedPlace: (stamp: StoreStamp, written: Int64?)] = [:]
    private var knownKeys: [GossipKey] = []
    private var orders = CertificateOrders()
    /// Hosts whose certificate this node has to order.
    private var due: Set<String> = []
    /// Since when these wait for the proxies of other nodes; nil while they do not.
    private var waitingSince: ContinuousClock.Instant?
    /// Of hosts: when their certificate was written, and from when on Caddy renews it.
    private var renewals: [String: (written: Int64, date: Int64)] = [:]
    private var locked: Set<String> = []
    /// Another authority costs a restart of Caddy, and requests. One that ran before this daemon keeps its own: in a cluster that
    /// was just secured, each has one.
    private var keepsAuthority = true
    /// The generation of the CA for private names; empty until the first rotation.
    private var generation = ""

    init(
        storage: CaddyStorage,
        store: any StorePort,
        keys: @escaping @Sendable () async -> [GossipKey],
        nodes: @escaping @Sendable () async -> [String],
        clock: HostClock = .system,
        logger: Logger
    ) {
        self.clock = clock
        (self.storage, self.store, self.keys) = (storage, store, keys)
        (self.nodes, self.logger) = (nodes, logger)
    }

    /// The changes to the shared certificates, including this node's own.
    nonisolated func news() -> [TableFeed] {
        [store.changes(in: Tables.proxyFiles), store.changes(in: Tables.proxyGeneration)]
    }

    // MARK: Storage

    /// Makes Caddy's storage and the store the same.
    ///
    /// - Returns: whether this node has another authority for private names than before: Caddy must be started again.
    func synchronize(only kind: SharedPlace.Kind? = nil) async -> Bool {
        await turn.withUncancelledLock(0) {
            do {
                return try await self.synchronizeInTurn(only: kind)
            } catch {
                self.logger.error(
                    "cannot share the certificates of the proxy",
                    metadata: ["reason": "\(Cause(of: error).message)"]
                )
                return false
            }
        }
    }

    nonisolated var added: AddedCertificates { AddedCertificates(storage: storage) }

    /// Gives all nodes a person's certificate.
    ///
    /// - Parameter text: the chain and its key, in PEM; nil deletes it.
    func setAdded(_ text: String?, for host: String) async throws {
        guard await !keys().isEmpty else {
            throw DiskError(
                .failedPrecondition,
                "this cluster has no gossip key to encrypt a private key with; name the files in the app file instead"
            )
        }
        try await turn.withUncancelledLock(0) {
            try self.added.set(text, for: host)
            _ = try await self.synchronizeInTurn(only: .added)
        }
    }

    /// - Parameter kind: nil is all.
    private func synchronizeInTurn(only kind: SharedPlace.Kind?) async throws -> Bool {
        let keys = await keys().map { $0.derived(for: "proxy storage") }
        guard let key = keys.first else { return false }
        if keys != knownKeys { (knownKeys, known) = (keys, [:]) }
        var hasNewAuthority = try kind == nil && discardReplacedAuthority()
        var here = storage.written().filter { $0.key.kind == kind ?? $0.key.kind }
        let shared = readShared(keys).filter { $0.key.kind == kind ?? $0.key.kind }
        // The kernel dates files in steps of some milliseconds. Of two authorities of the same age, that of the store stays.
        for (place, date) in here where place.kind == .authority && shared[place] == date {
            if storage.read(place) != files(of: place, keys) { here[place] = date + 1 }
        }
        var changes: [StoreChange] = []
        for step in SharingStep.steps(here: here, shared: shared, now: WallClock.nanoseconds()) {
            switch step {
            case .share(let place):
                guard let files = storage.read(place) else { continue }
                changes.append(Tables.proxyFiles.put(try seal(files, place, key), at: place.path))
            case .take(let place):
                if place.kind == .authority, here[place] != nil, keepsAuthority { continue }
                guard let files = files(of: place, keys) else { continue }
                try storage.write(files, to: place)
                guard place.kind == .authority else { continue }
                storage.removeOwnCertificates()
                if here[place] != nil { hasNewAuthority = true }
            case .forget(let place): changes.append(Tables.proxyFiles.delete(place.path))
            case .remove(let place): storage.remove(place)
            }
        }
        if !changes.isEmpty { try await store.write(changes) }
        return hasNewAuthority
    }

    /// Makes all nodes discard the CA for private names. Their proxies restart and agree on a new one.
    static func replaceAuthority(in store: any StorePort) async throws {
        var random = RandomSource.system
        try await store.write([Tables.proxyGeneration.put(random.bytes(16).hexadecimal, at: .only)])
    }

    /// - Returns: whether this node had a CA of an earlier generation.
    private func discardReplacedAuthority() throws -> Bool {
        guard let newest = store.get(.only, from: Tables.proxyGeneration), newest != generation else { return false }
        let wasDiscarded = try storage.discardAuthority(before: newest)
        generation = newest
        known = [:]
        return wasDiscarded
    }

    /// The associated data of a stored entry. With the generation in it, a replaced CA cannot be read back from the store.
    private func label(of place: SharedPlace) -> [UInt8] {
        Array((place.path + (place.kind == .authority ? generation : "")).utf8)
    }

    private func readShared(_ keys: [GossipKey]) -> [SharedPlace: Int64] {
        var shared: [SharedPlace: Int64] = [:]
        for entry in store.entries(in: Tables.proxyFiles) {
            guard let place = Tables.proxyFiles.key(of: entry).flatMap(SharedPlace.init) else { continue }
            if known[place]?.stamp != entry.stamp { known[place] = (entry.stamp, files(of: place, keys)?.written) }
            shared[place] = known[place]?.written
        }
        return shared
    }

    private func seal(_ files: SharedFiles, _ place: SharedPlace, _ key: GossipKey) throws -> [UInt8] {
        var random = SystemRandomNumberGenerator()
        let nonce = SealedBlock.Nonce(using: &random)
        return try SealedBlock.seal(files.encoded, key: key, nonce: nonce, authenticating: label(of: place))
    }

    /// - Returns: nil where no key fits.
    private func files(of place: SharedPlace, _ keys: [GossipKey]) -> SharedFiles? {
        guard let value = store.get(place.path, from: Tables.proxyFiles) else { return nil }
        let label = label(of: place)
        return (try? SealedBlock.open(value[...], keys: keys, authenticating: label)).flatMap { SharedFiles($0) }
    }

    // MARK: Orders

    /// Lets the other nodes know whether this one can order certificates, and answer for the orders of others.
    func announce(_ readiness: ProxyReadiness?) async {
        // The next pass tries again.
        try? await store.update(store.node, in: Tables.nodeProxy, to: readiness)
    }

    /// The live nodes that can order certificates.
    private func ableNodes() async -> [String] {
        await nodes().filter { store.contains($0, in: Tables.nodeProxy) }
    }

    /// The authority may ask any node. When an app is new, their proxies start at the same time, and one that does not accept
    /// connections yet would cost the order.
    private func othersRun() async -> Bool {
        await nodes().allSatisfy { store.get($0, from: Tables.nodeProxy) != .starting }
    }

    /// How long an order waits for them.
    private static let othersLimit = Duration.seconds(10)

    /// How long the first proxies of a cluster wait for the authority of one of them.
    private static let authorityLimit = Duration.seconds(10)

    /// Takes what the other nodes have, before Caddy starts. In a new cluster one node makes the authority for private names.
    func prepare() async {
        // An order that was under way ended with the former process.
        retry()
        _ = await synchronize()
        guard !(await keys().isEmpty) else { return }
        let end = clock.now + Self.authorityLimit
        while !storage.hasAuthority, clock.now < end {
            let node = CertificateOrders.node(for: "", among: await ableNodes(), turn: 0)
            guard let node, node != store.node else { return }
            try? await clock.sleep(for: .milliseconds(100))
            _ = await synchronize()
        }
    }

    /// Lets one node order the certificate of each host.
    ///
    /// - Parameters:
    ///   - hosts: the public ones with HTTPS.
    ///   - authority: the name of the public authority in the storage.
    func plan(_ hosts: Set<String>, authority: String) async {
        guard !(await keys().isEmpty) else { return }
        let nodes = hosts.isEmpty ? [] : await ableNodes()
        let now = WallClock.now()
        let needy = hosts.filter { now >= renewal(of: $0, authority) }
        let plan = orders.plan(needy, nodes: nodes, own: store.node, now: now)
        due = due.union(plan.orders).intersection(needy)
        // Also a client that asks for the host makes Caddy order.
        let waits = await mayOrder() ? plan.waits : plan.waits.union(due)
        for host in locked.subtracting(waits) { storage.unlock(host) }
        for host in waits { storage.lock(host, now: now) }
        locked = waits
    }

    private func mayOrder() async -> Bool {
        guard !due.isEmpty, await !othersRun() else {
            waitingSince = nil
            return true
        }
        let since = waitingSince ?? clock.now
        waitingSince = since
        return since.duration(to: clock.now) >= Self.othersLimit
    }

    /// The time between two orders. Caddy refuses a client that comes in the same moment as the one before: "on-demand rate limit
    /// exceeded", though there is no limit.
    private static let orderInterval = Duration.milliseconds(100)

    /// Has Caddy order what this node has to order: it does so when a client asks for the host.
    ///
    /// - Parameter port: where Caddy takes HTTPS.
    func order(port: UInt16) async {
        for host in due where !locked.contains(host) {
            if let hello = try? ClientHello.bytes(for: host) {
                // It may not accept connections yet.
                guard LoopbackSocket.send(hello, toPort: port) else { continue }
            }
            due.remove(host)
            try? await clock.sleep(for: Self.orderInterval)
        }
    }

    /// Orders again what failed before, and accepts the authority of the other nodes.
    func retry() {
        orders.reset()
        keepsAuthority = false
    }

    /// From when on Caddy orders a certificate for a host, in seconds since 1970.
    private func renewal(of host: String, _ authority: String) -> Int64 {
        guard let place = SharedPlace("certificates/\(authority)/\(host)"), let written = storage.date(of: place) else {
            return 0
        }
        if let known = renewals[host], known.written == written { return known.date }
        let date = CertificateFile("\(storage.directory)/\(place.path)/\(host).crt")?.renewal ?? 0
        renewals[host] = (written, date)
        return date
    }
}

extension CertificateFile {
    /// When its last third begins, in which Caddy orders the next one; a minute before, so that the node that orders is known.
    fileprivate var renewal: Int64 { expiry - (expiry - start) / 3 - 60 }
}
