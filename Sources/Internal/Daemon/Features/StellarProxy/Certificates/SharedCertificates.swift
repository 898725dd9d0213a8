package import Logging
import StellarCore
package import StellarGossip
import StellarPlanning
import StellarPlatform
import StellarRPC
package import StellarState
package import StellarStore
package import StellarSystem

/// Replicates Caddy's storage through the store, so that all proxies behave as if they shared one storage.
///
/// ```
/// Caddy ──► DataDir/proxy/storage ◄──► store, encrypted ◄──► the other nodes
/// ```
///
/// Every node can then serve every host name and answer ACME challenges for other nodes' orders, and a new node has all
/// certificates before its first request. The files are encrypted with a key derived from the gossip key. Without a
/// gossip key, each node manages its own certificates.
package actor SharedCertificates {
    private let storage: CaddyStorage
    private let store: any StoreBackend
    private let keys: @Sendable () async -> [GossipKey]
    /// The names of the live nodes.
    private let nodes: @Sendable () async -> [String]
    private let clock: HostClock
    private let logger: Logger
    /// Held while Caddy's storage is synchronized with the store.
    private let turn = AsyncLock()

    /// Caches the modification time of each decrypted store entry; `written` is nil if no key could decrypt it.
    private var known: [SharedStoragePath: (stamp: StoreStamp, written: Int64?)] = [:]
    private var knownKeys: [GossipKey] = []
    private var orders = CertificateOrders()
    /// Hosts whose certificate this node has to order.
    private var due: Set<String> = []
    /// The time at which the due orders began waiting for other nodes' proxies; nil if they are not waiting.
    private var waitingSince: ContinuousClock.Instant?
    /// The modification time and the renewal time of each host name's certificate.
    private var renewals: [String: (written: Int64, date: Int64)] = [:]
    private var locked: Set<String> = []
    /// Whether to keep this node's CA for private names. Replacing it restarts Caddy and drops requests, so a Caddy
    /// that was running before this daemon keeps its own.
    private var keepsAuthority = true
    /// The generation of the CA for private names; empty until the first rotation.
    private var generation = ""
    /// When this node began to wait for its turn to replace that CA; nil if it is not waiting.
    private var turnAwaitedSince: ContinuousClock.Instant?
    /// Whether the CA was discarded, and Caddy has yet to start without it.
    private var awaitsRestart: Bool = false
    /// Whether Caddy is about to start, so that a new CA interrupts nothing.
    private var isPreparing: Bool = false
    /// Whether Caddy may have a certificate in memory that another node has replaced early.
    private var hasStaleCertificate = false
    private var lastRestart: ContinuousClock.Instant?

    package init(
        storage: CaddyStorage,
        store: any StoreBackend,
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
    package nonisolated func news() -> [TableFeed] {
        [store.changes(in: Tables.proxyFiles), store.changes(in: Tables.proxyGeneration)]
    }

    // MARK: Storage

    /// Synchronizes Caddy's storage with the store, in both directions.
    ///
    /// - Returns: Whether the CA for private names has changed, in which case Caddy must restart.
    package func synchronize(only kind: SharedStoragePath.Kind? = nil) async -> Bool {
        await turn.withLock {
            do {
                return try await self.synchronizeInTurn(only: kind)
            } catch {
                self.logger.error(
                    "cannot share the proxy's certificates",
                    metadata: ["reason": "\(StellarError(of: error).message)"]
                )
                return false
            }
        }
    }

    nonisolated var added: UploadedCertificates { UploadedCertificates(storage: storage) }

    /// Shares an uploaded certificate with all nodes.
    ///
    /// - Parameter text: the chain and its key, in PEM; nil deletes it.
    func setAdded(_ text: String?, for host: String) async throws {
        try await turn.withLock {
            try self.added.set(text, for: host)
            _ = try await self.synchronizeInTurn(only: .added)
        }
    }

    /// - Parameter kind: The kind of files to synchronize; nil for all.
    private func synchronizeInTurn(only kind: SharedStoragePath.Kind?) async throws -> Bool {
        let keys = await keys().map(Self.storageKey)
        guard let key = keys.first else { return false }
        if keys != knownKeys { (knownKeys, known) = (keys, [:]) }
        var hasNewAuthority: Bool = false
        if kind == nil { hasNewAuthority = try await discardReplacedAuthority() }
        // A replaced CA must not be shared again.
        let skipped: SharedStoragePath.Kind? = turnAwaitedSince == nil ? nil : .authority
        var here = storage.written().filter { $0.key.kind == kind ?? $0.key.kind && $0.key.kind != skipped }
        let shared = readShared(keys).filter { $0.key.kind == kind ?? $0.key.kind && $0.key.kind != skipped }
        // File timestamps have a resolution of a few milliseconds. If two CAs have the same timestamp, keep the one in
        // the store.
        for (place, date) in here where place.kind == .authority && shared[place] == date {
            if storage.read(place) != files(of: place, keys) { here[place] = date + 1 }
        }
        for (place, date) in here where place.kind == .certificate {
            guard let common = shared[place], common != date else { continue }
            here[place] = try preferLaterCertificate(at: place, keys: keys) ?? date
        }
        var changes: [StoreChange] = []
        for step in SharingStep.steps(here: here, shared: shared, now: WallClock.nanoseconds()) {
            switch step {
            case .share(let place):
                guard let files = storage.read(place) else { continue }
                let label = Self.label(of: place, generation: generation)
                changes.append(
                    Tables.proxyFiles.put(try Self.seal(files.encoded, key: key, label: label), at: place.path)
                )
            case .take(let place):
                if place.kind == .authority, here[place] != nil, keepsAuthority { continue }
                guard let files = files(of: place, keys) else { continue }
                try storage.write(files, to: place) {
                    // Do not bring back a certificate that Caddy is renewing, or has just renewed. While Caddy saves a file, its
                    // temporary file makes the set look incomplete.
                    guard place.kind == .certificate, !storage.names(place.path).isEmpty else { return true }
                    return !storage.isOrdering(place.name, now: WallClock.now())
                        && storage.date(of: place) == here[place]
                }
                if let own = place.withoutStaging { try storage.write(files, to: own) }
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

    /// Makes the certificate that was issued later win. Modification times do not tell, because Caddy also rewrites an old
    /// certificate's metadata whenever it has asked the CA when to renew.
    ///
    /// - Returns: The new modification time of this node's files; nil if they are unchanged.
    private func preferLaterCertificate(at place: SharedStoragePath, keys: [GossipKey]) throws -> Int64? {
        guard var ownFiles = storage.read(place), let sharedFiles = files(of: place, keys),
            let own = RenewalSchedule(ownFiles), let shared = RenewalSchedule(sharedFiles)
        else { return nil }
        let date = ownFiles.written
        // This does not wait for Caddy's order, which may keep failing until the old certificate has expired.
        func replace(with files: SharedFiles) throws -> Bool {
            try storage.write(files, to: place) { storage.date(of: place) == date }
        }
        if own.start < shared.start {
            guard try replace(with: sharedFiles) else { return nil }
            if own.isReplacedEarly(by: shared) { hasStaleCertificate = true }
            return sharedFiles.written
        }
        guard own.start > shared.start, ownFiles.written < sharedFiles.written else { return nil }
        ownFiles.written = sharedFiles.written &+ 1
        return try replace(with: ownFiles) ? ownFiles.written : nil
    }

    /// The minimum time between restarts for stale certificates, because a CA may revoke many at once.
    private static let restartPause = Duration.seconds(600)

    /// Returns true once if Caddy must restart to drop a certificate that was replaced early. A reload keeps Caddy's cache, and
    /// Caddy would apply the new certificate's renewal time to the old one.
    func takeRestartRequest() -> Bool {
        guard hasStaleCertificate, lastRestart.map({ clock.now - $0 >= Self.restartPause }) ?? true else {
            return false
        }
        hasStaleCertificate = false
        lastRestart = clock.now
        return true
    }

    /// - Returns: whether this node had a CA of an earlier generation, and its turn to replace that CA has come.
    private func discardReplacedAuthority() async throws -> Bool {
        guard let newest = store.get(.only, from: Tables.proxyGeneration), newest != generation else { return false }
        if !isPreparing, storage.hasAuthority(before: newest) {
            let start: ContinuousClock.Instant = turnAwaitedSince ?? clock.now
            turnAwaitedSince = start
            let live: [String] = await nodes()
            let pending: [String] = store.machines.filter { store.get($0, from: Tables.nodeProxyGeneration) != newest }
            guard AuthorityTurn.isDue(for: store.node, pending: pending, live: live, waited: clock.now - start) else {
                return false
            }
        }
        let wasDiscarded = try storage.discardAuthority(before: newest)
        turnAwaitedSince = nil
        awaitsRestart = wasDiscarded
        generation = newest
        known = [:]
        return wasDiscarded
    }

    /// The writes that store another cluster's certificates under this cluster's gossip key.
    ///
    /// - Parameter entries: The other cluster's records. A record is skipped if no key in `oldKeys` decrypts it.
    package static func changes(
        importing entries: [StoreEntry],
        oldKeys: [GossipKey],
        newKey: GossipKey
    ) throws -> [StoreChange] {
        let generation = entries.compactMap(Tables.proxyGeneration.row).first?.value ?? ""
        return try entries.compactMap(Tables.proxyFiles.row).compactMap { row in
            guard let label = SharedStoragePath(row.key).map({ label(of: $0, generation: generation) }),
                let files = try? SealedBlock.open(row.value[...], keys: oldKeys.map(storageKey), authenticating: label)
            else { return nil }
            return Tables.proxyFiles.put(try seal(files, key: storageKey(newKey), label: label), at: row.key)
        }
    }

    private static func storageKey(_ key: GossipKey) -> GossipKey { key.derived(for: "proxy storage") }

    /// The associated data of a stored entry. With the generation in it, a replaced CA cannot be read back from the store.
    private static func label(of place: SharedStoragePath, generation: String) -> [UInt8] {
        Array((place.path + (place.kind == .authority ? generation : "")).utf8)
    }

    private func readShared(_ keys: [GossipKey]) -> [SharedStoragePath: Int64] {
        var shared: [SharedStoragePath: Int64] = [:]
        for entry in store.entries(in: Tables.proxyFiles) {
            guard let place = Tables.proxyFiles.key(of: entry).flatMap(SharedStoragePath.init) else { continue }
            if known[place]?.stamp != entry.stamp { known[place] = (entry.stamp, files(of: place, keys)?.written) }
            shared[place] = known[place]?.written
        }
        return shared
    }

    private static func seal(_ bytes: [UInt8], key: GossipKey, label: [UInt8]) throws -> [UInt8] {
        var random = SystemRandomNumberGenerator()
        return try SealedBlock.seal(bytes, key: key, nonce: SealedBlock.Nonce(using: &random), authenticating: label)
    }

    /// - Returns: nil if no key can decrypt the entry.
    private func files(of place: SharedStoragePath, _ keys: [GossipKey]) -> SharedFiles? {
        guard let value = store.get(place.path, from: Tables.proxyFiles) else { return nil }
        let label = Self.label(of: place, generation: generation)
        return (try? SealedBlock.open(value[...], keys: keys, authenticating: label)).flatMap { SharedFiles($0) }
    }

    // MARK: Orders

    /// Tells the other nodes whether this node can order certificates and answer their ACME challenges.
    package func announce(_ readiness: ProxyReadiness?) async {
        // The next pass tries again.
        try? await store.update(store.node, in: Tables.nodeProxy, to: readiness)
        guard readiness == .running, !awaitsRestart, !generation.isEmpty else { return }
        try? await store.update(store.node, in: Tables.nodeProxyGeneration, to: generation)
    }

    /// The live nodes that can order certificates.
    private func ableNodes() async -> [String] {
        await nodes().filter { store.contains($0, in: Tables.nodeProxy) }
    }

    /// Whether no node's proxy is still starting. The CA may send its challenge to any node, so a proxy that is not
    /// accepting connections yet could fail the order.
    private func othersRun() async -> Bool {
        await nodes().allSatisfy { store.get($0, from: Tables.nodeProxy) != .starting }
    }

    /// The maximum time that an order waits for other nodes' proxies to start.
    private static let othersLimit = Duration.seconds(10)

    /// How long the first proxies in a cluster wait for one of them to create the CA for private names.
    private static let authorityLimit = Duration.seconds(10)

    /// Fetches the shared files before Caddy starts. In a new cluster, one node creates the CA for private names.
    package func prepare() async {
        // Any order in progress was lost when the previous Caddy process exited.
        retry()
        isPreparing = true
        defer {
            isPreparing = false
            awaitsRestart = false
        }
        _ = await synchronize()
        hasStaleCertificate = false
        // After a rotation, the other proxies wait for this one, so none of them would create the CA.
        guard !awaitsRestart, !(await keys().isEmpty) else { return }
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
    ///   - hosts: The public host names that use HTTPS.
    ///   - authority: The public CA's directory name in the storage.
    package func plan(_ hosts: Set<String>, authority: String) async {
        // Failed orders would count against the real cluster's rate limits.
        guard !store.isRehearsal else { return hold(hosts, now: WallClock.now()) }
        guard !(await keys().isEmpty) else { return }
        let nodes = hosts.isEmpty ? [] : await ableNodes()
        let now = WallClock.now()
        let needy = hosts.filter { now >= renewal(of: $0, authority) }
        let plan = orders.plan(needy, nodes: nodes, own: store.node, now: now)
        due = due.union(plan.orders).intersection(needy)
        // A client's request for the host name also triggers an order.
        hold(await mayOrder() ? plan.waits : plan.waits.union(due), now: now)
    }

    /// Keeps Caddy from ordering certificates for these hosts, and releases the others.
    private func hold(_ hosts: Set<String>, now: Int64) {
        storage.unlock(except: hosts)
        for host in hosts { storage.lock(host, now: now) }
        locked = hosts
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

    /// The delay between two orders. Caddy rejects simultaneous ones with "on-demand rate limit exceeded", even though
    /// no limit is configured.
    private static let orderInterval = Duration.milliseconds(100)

    /// Triggers this node's orders by connecting to Caddy as a TLS client for each host name.
    ///
    /// - Parameter port: Caddy's HTTPS port.
    package func order(port: UInt16) async {
        for host in due where !locked.contains(host) {
            if let hello = try? ClientHello.bytes(for: host) {
                // Caddy may not be accepting connections yet.
                guard LoopbackSocket.send(hello, toPort: port) else { continue }
            }
            due.remove(host)
            try? await clock.sleep(for: Self.orderInterval)
        }
    }

    /// Retries failed orders, and allows this node's CA to be replaced by the shared one.
    func retry() {
        orders.reset()
        keepsAuthority = false
    }

    /// Returns the time after which Caddy may order a certificate for a host name, in seconds since 1970.
    private func renewal(of host: String, _ authority: String) -> Int64 {
        guard let place = SharedStoragePath("certificates/\(authority)/\(host)"), let written = storage.date(of: place)
        else {
            return 0
        }
        if let known = renewals[host], known.written == written { return known.date }
        let date = RenewalSchedule(storage.read(place))?.election ?? 0
        renewals[host] = (written, date)
        return date
    }
}
