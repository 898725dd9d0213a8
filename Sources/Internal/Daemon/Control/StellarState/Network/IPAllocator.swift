package import StellarCore
import StellarNet
package import StellarStore
import StellarSystem
import Synchronization

/// Allocates the IP addresses of containers and services from this node's subnet. An allocation is on disk before it is returned, and is not
/// replicated.
///
/// The keys are `ips.<node>.<container id>`. A service's id is `service:<app>.<service>`.
package actor IPAllocator {
    private let store: any StoreBackend
    private let database: Database
    private let node: String
    private var pool: AddressPool? {
        didSet { owners.set(pool) }
    }
    /// A map from allocated address to container, which synchronous code can read without awaiting this actor.
    package nonisolated let owners = AddressOwners()
    /// The addresses loaded from disk, held here until the node has a subnet.
    private var stored: [String: IPv4Address] = [:]
    /// The order in which addresses were freed. It is on disk, because a node whose daemon is stopped keeps sending a removed
    /// app's visitors to its address.
    private var releases: [IPv4Address: Int] = [:]
    /// The containers whose addresses were confirmed by inspecting the host.
    private var confirmed: Set<String> = []
    /// The ids of services whose addresses differ from those on disk.
    private var unsavedServices: Set<String> = []
    private var waitForSubnet: (@Sendable () async throws -> Void)?
    private let lock = AsyncLock()
    /// Yields when the node gets its subnet, or another one. It supports one reader.
    package nonisolated let subnetChanges: AsyncStream<Void>
    private let subnetSignal: AsyncStream<Void>.Continuation

    /// No container id contains a colon.
    private static let servicePrefix = "service:"
    private static let releasesBucket = "stellar.v1.released-addresses"

    /// Creates an allocator for the local node, whose name it takes from `store`. Allocations are kept in `database`.
    package init(store: any StoreBackend, database: Database) {
        self.store = store
        self.database = database
        node = store.node
        (subnetChanges, subnetSignal) = AsyncStream.makeStream(bufferingPolicy: .bufferingNewest(1))
    }

    /// Loads the allocations from disk.
    package func load() async throws {
        let prefix = key("")
        let entries = try await database.read { try Buckets($0).entries(in: StoreBucket.network, prefix: prefix) }
        for entry in entries {
            guard let address = IPv4Address(String(decoding: entry.value, as: UTF8.self)) else { continue }
            stored[String(entry.key.dropFirst(prefix.count))] = address
        }
        for entry in try await database.read({ try Buckets($0).entries(in: Self.releasesBucket) }) {
            if let address = IPv4Address(entry.key) {
                releases[address] = Int(String(decoding: entry.value, as: UTF8.self))
            }
        }
    }

    /// Registers `wait`, which is called before each allocation. It must return once the node's subnet is usable, or throw.
    package func beforeAllocating(_ wait: @escaping @Sendable () async throws -> Void) { waitForSubnet = wait }

    /// Switches to a subnet, and drops all allocations outside of it.
    ///
    /// - Returns: Whether any allocations were dropped.
    @discardableResult
    package func use(_ subnet: IPv4Subnet) async throws -> Bool {
        try await lock.withLock { try await self.useLocked(subnet) }
    }

    private func useLocked(_ subnet: IPv4Subnet) async throws -> Bool {
        guard pool?.subnet != subnet else { return false }
        let held = pool.map { $0.allocations.map { ($0.id, $0.address) } } ?? stored.map { ($0.key, $0.value) }
        var new = AddressPool(subnet: subnet, freed: releases.sorted { $0.value < $1.value }.map(\.key))
        var dropped: [String] = []
        for (id, address) in held.sorted(by: { $0.0 < $1.0 }) {
            do {
                try new.reserve(address, for: id)
            } catch {
                dropped.append(key(id))
            }
        }
        if !dropped.isEmpty {
            let keys = dropped
            try await database.write { connection in
                for key in keys { try Buckets(connection).remove(key, in: StoreBucket.network) }
            }
        }
        (pool, stored) = (new, [:])
        subnetSignal.yield()
        return !dropped.isEmpty
    }

    /// The services that have an address, as `app.service`.
    package var assignedServices: [String] {
        allIDs.filter { $0.hasPrefix(Self.servicePrefix) }.map { String($0.dropFirst(Self.servicePrefix.count)) }
    }

    /// Gives each service an address, and frees the addresses of all other services.
    ///
    /// It also works while the disk is full, and the next call tries again to save the addresses.
    ///
    /// - Parameter services: As `app.service`. If there are too few addresses, the last ones get none.
    /// - Returns: The addresses by service; nil while the node has no subnet.
    package func assign(services: [String]) async -> [String: IPv4Address]? {
        await lock.withLock { await self.assignLocked(services) }
    }

    private func assignLocked(_ services: [String]) async -> [String: IPv4Address]? {
        guard var after = pool else { return nil }
        let wanted = Set(services.map { Self.servicePrefix + $0 })
        for id in allIDs where id.hasPrefix(Self.servicePrefix) && !wanted.contains(id) {
            after.release(id)
            unsavedServices.insert(id)
        }
        var addresses: [String: IPv4Address] = [:]
        for service in services {
            let id = Self.servicePrefix + service
            addresses[service] = after.allocateForService(id)
            if addresses[service] != pool?.address(of: id) { unsavedServices.insert(id) }
        }
        guard !unsavedServices.isEmpty else { return addresses }
        pool = after
        let rows = unsavedServices.map { (key: key($0), address: after.address(of: $0)) }
        // Only a reboot loses a lazy write, and no client survives that.
        let saved: Void? = try? await database.write(durability: .lazy) { connection in
            for (key, address) in rows {
                if let address {
                    try Buckets(connection).set(key, in: StoreBucket.network, to: Array(address.description.utf8))
                } else {
                    try Buckets(connection).remove(key, in: StoreBucket.network)
                }
            }
        }
        if saved != nil { unsavedServices = [] }
        return addresses
    }

    /// Returns the containers' addresses, allocating any that are missing. Waits a limited time for the node's subnet.
    ///
    /// - Parameter alongside: Writes to local tables in the same transaction.
    package func allocate(
        _ ids: [String],
        node: String,
        alongside: (@Sendable (Connection) throws -> Void)? = nil
    ) async throws -> [String: IPv4Address] {
        guard node == self.node else {
            throw StellarError(
                .failedPrecondition,
                "node \(self.node) cannot allocate an address for node \(node); send the request to node \(node)"
            )
        }
        if !ids.isEmpty { try await waitForSubnet?() }
        // The IPAM plugin asks for an address that is already allocated, and must not wait for other containers' writes.
        if alongside == nil, ids.count == 1, let address = pool?.address(of: ids[0]) { return [ids[0]: address] }
        return try await lock.withLock { try await self.allocateLocked(ids, alongside: alongside) }
    }

    /// Throws the error that allocating these addresses would throw, but allocates nothing.
    package func checkRoom(for ids: [String]) async throws {
        if !ids.isEmpty { try await waitForSubnet?() }
        _ = try plan(ids)
    }

    private func allocateLocked(
        _ ids: [String],
        alongside: (@Sendable (Connection) throws -> Void)?
    ) async throws -> [String: IPv4Address] {
        let (after, addresses, rows) = try plan(ids)
        try await store.write([], durability: .durable) { connection in
            for row in rows { try Buckets(connection).set(row.key, in: StoreBucket.network, to: row.value) }
            try alongside?(connection)
        }
        pool = after
        return addresses
    }

    /// Allocates addresses for `ids` in a copy of the pool, without changing the allocator. Returns the updated copy, each
    /// container's address, and the database rows to add.
    private func plan(_ ids: [String]) throws -> (AddressPool?, [String: IPv4Address], [(key: String, value: [UInt8])])
    {
        var after = pool
        var addresses: [String: IPv4Address] = [:]
        var new: [(key: String, value: [UInt8])] = []
        for id in ids {
            guard !id.isEmpty else {
                throw StellarError(.invalidArgument, "a container id is required")
            }
            guard let had = after.map({ $0.address(of: id) != nil }) else {
                throw StellarError(.unavailable, "node \(node) has no subnet yet; try again in a moment")
            }
            do {
                let address = try after?.allocate(id)
                addresses[id] = address
                if !had, let address { new.append((key(id), Array(address.description.utf8))) }
            } catch {
                throw StellarError(
                    .resourceExhausted,
                    "node \(node): \(error); delete apps, or configure a larger Subnet"
                )
            }
        }
        return (after, addresses, new)
    }

    /// Records an address that a container is actually using, overriding the database. The address is ignored if it is
    /// outside the subnet or conflicts with one that was already confirmed.
    package func keep(_ address: IPv4Address, of id: String, node: String) async throws {
        guard node == self.node else { return }
        try await lock.withLock { try await self.keepLocked(address, of: id) }
    }

    private func keepLocked(_ address: IPv4Address, of id: String) async throws {
        guard self.address(of: id, node: node) != address else {
            confirmed.insert(id)
            return
        }
        let stale = allIDs.filter { $0 == id || self.address(of: $0, node: node) == address }
        guard confirmed.isDisjoint(with: stale) else { return }
        var after = pool
        for id in stale { after?.release(id) }
        do { try after?.reserve(address, for: id) } catch { return }
        let (removed, key, text) = (stale.map(self.key), self.key(id), Array(address.description.utf8))
        try await database.write(durability: .lazy) { connection in
            for key in removed { try Buckets(connection).remove(key, in: StoreBucket.network) }
            try Buckets(connection).set(key, in: StoreBucket.network, to: text)
        }
        confirmed.insert(id)
        for id in stale { stored[id] = nil }
        if after == nil { stored[id] = address } else { pool = after }
    }

    /// The address allocated to container `id`; nil if it has none, or if `node` is not this node.
    package func address(of id: String, node: String) -> IPv4Address? {
        guard node == self.node else { return nil }
        return pool?.address(of: id) ?? stored[id]
    }

    /// The ids of the containers that have an address.
    package func ids(node: String) -> [String] {
        guard node == self.node else { return [] }
        return allIDs.filter { !$0.hasPrefix(Self.servicePrefix) }
    }

    private var allIDs: [String] { pool?.allocations.map(\.id) ?? stored.keys.sorted() }

    /// Frees a container's address, if it has one.
    package func release(_ id: String, node: String) async throws {
        try await lock.withLock { try await self.releaseLocked(id, node: node) }
    }

    private func releaseLocked(_ id: String, node: String) async throws {
        guard let address = address(of: id, node: node) else { return }
        let key = key(id)
        let position = (releases.values.max() ?? 0) + 1
        try await database.write(durability: .lazy) {
            try Buckets($0).remove(key, in: StoreBucket.network)
            try Buckets($0).set("\(address)", in: Self.releasesBucket, to: Array("\(position)".utf8))
        }
        releases[address] = position
        confirmed.remove(id)
        pool?.release(id)
        stored[id] = nil
    }

    /// The database key of a container's address. Dots separate the key's parts, so dots in the node name are
    /// percent-encoded.
    private func key(_ id: String) -> String {
        "ips.\(node.replacing("%", with: "%25").replacing(".", with: "%2E")).\(id)"
    }
}

/// Maps this node's allocated addresses to their containers.
package final class AddressOwners: Sendable {
    private let state = Mutex<(subnet: IPv4Subnet?, ids: [IPv4Address: ContainerID])>((nil, [:]))
    private let signal = AsyncStream.makeStream(of: Void.self, bufferingPolicy: .bufferingNewest(1))

    fileprivate func set(_ pool: AddressPool?) {
        var ids: [IPv4Address: ContainerID] = [:]
        for (id, address) in pool?.allocations ?? [] { ids[address] = ContainerID(id) }
        let new = (subnet: pool?.subnet, ids: ids)
        if state.withLock({ exchange(&$0, with: new) }) != new { signal.continuation.yield() }
    }

    package var all: [IPv4Address: ContainerID] { state.withLock { $0.ids } }
    /// The subnet of the addresses; nil until they are loaded.
    var subnet: IPv4Subnet? { state.withLock { $0.subnet } }
    /// Yields after a change. It supports one reader.
    var changes: AsyncStream<Void> { signal.stream }
}
