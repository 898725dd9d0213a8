import Logging
import StellarSystem

/// Installs a ``NetworkPolicy`` in nftables. Each update is one transaction, and contains only what has changed.
actor PolicyFirewall {
    /// Runs nft(8) commands as one transaction, and returns their output.
    typealias Program = @Sendable ([String]) async throws -> String

    nonisolated let watch: FirewallWatch
    private let nft: Program
    private let bridge: String
    private let logger: Logger
    private let lock = AsyncLock()
    private var policy: NetworkPolicy?
    private var ipv6Guards: NodeGuards?
    private var boundary = NetworkBoundary()
    private var carriesClientAddresses = true
    /// The tables in the kernel; nil if their contents are unknown.
    private var installed: [NFTable]?
    /// The ``FirewallWatch/epoch()`` in which the tables were last known to be intact.
    private var checkedEpoch: Int?

    init(
        bridge: String,
        logger: Logger,
        watch: FirewallWatch = FirewallWatch(),
        nft: @escaping Program = NFTProgram.run
    ) {
        self.watch = watch
        self.nft = nft
        self.bridge = bridge
        self.logger = logger
    }

    func apply(_ policy: NetworkPolicy) async throws {
        try await lock.withLock {
            guard exchange(&self.policy, with: policy) != policy || installed == nil else { return }
            try await install(policy)
        }
    }

    /// Adds the IPv6 rules to the current policy and to all later ones.
    func allowIPv6(guards: NodeGuards) async throws {
        try await lock.withLock {
            guard exchange(&ipv6Guards, with: guards) != guards, let policy else { return }
            try await install(policy)
        }
    }

    /// Changes the boundary of the current policy and of all later ones.
    func updateBoundary(_ change: @Sendable (inout NetworkBoundary) -> Void) async throws {
        try await lock.withLock {
            let before = boundary
            change(&boundary)
            guard boundary != before, let policy else { return }
            try await install(policy)
        }
    }

    /// Installs the rules again if another program has removed them, and returns whether it did.
    func repair() async throws -> Bool {
        try await lock.withLock {
            guard let policy else { return false }
            if await isIntact() {
                try? await addClientAddresses(to: policy)
                return false
            }
            installed = nil
            try await install(policy)
            return true
        }
    }

    /// Removes the tables of the last policy.
    func remove() async throws {
        try await lock.withLock {
            // Adding a table first makes the deletion succeed if it is missing.
            let names = policy?.tables(bridge: bridge).map(\.name) ?? []
            try await commit(names.flatMap { ["add table \($0)", "delete table \($0)"] })
            policy = nil
            installed = nil
        }
    }

    private func isIntact() async -> Bool {
        guard let installed else { return false }
        let epoch = await watch.epoch()
        guard epoch != checkedEpoch else { return true }
        for table in installed {
            let listing = try? await nft(["list chain \(table.name) \(NetworkPolicy.mainChain)"])
            guard listing?.contains(" drop\n") == true else { return false }
        }
        checkedEpoch = epoch
        return true
    }

    private func tables(of policy: NetworkPolicy, carryingAddresses: Bool) -> [NFTable] {
        var policy = policy
        policy.ipv6Guards = ipv6Guards
        policy.boundary = boundary
        policy.carriesClientAddresses = carryingAddresses
        return policy.tables(bridge: bridge)
    }

    private func install(_ policy: NetworkPolicy) async throws {
        let wanted = tables(of: policy, carryingAddresses: carriesClientAddresses)
        // An update fails if another program has changed the tables.
        if let old = installed.take(), (try? await update(from: old, to: wanted)) != nil {
            installed = wanted
            return
        }
        checkedEpoch = await watch.epoch()
        do { try await replaceTables(with: policy, carryingAddresses: true) } catch {
            // A kernel without `nft_nat` still gets the policy.
            try await replaceTables(with: policy, carryingAddresses: false)
            do { try await addClientAddresses(to: policy) } catch {
                logger.warning("cannot keep client addresses between nodes", metadata: ["reason": "\(error)"])
            }
        }
        await limitConnections()
    }

    private func replaceTables(with policy: NetworkPolicy, carryingAddresses: Bool) async throws {
        let wanted = tables(of: policy, carryingAddresses: carryingAddresses)
        try await commit(wanted.flatMap { $0.commands(from: nil) })
        installed = wanted
        carriesClientAddresses = carryingAddresses
    }

    /// Adds the rules of ``ClientAddress`` if they are missing. nft's errors do not say whether a failure is permanent.
    private func addClientAddresses(to policy: NetworkPolicy) async throws {
        guard !carriesClientAddresses, let old = installed else { return }
        let wanted = tables(of: policy, carryingAddresses: true)
        try await update(from: old, to: wanted)
        installed = wanted
        carriesClientAddresses = true
    }

    private func update(from old: [NFTable], to tables: [NFTable]) async throws {
        if let changes = AddressSetChange.changes(from: old, to: tables), !changes.isEmpty {
            try await watch.commit(transactions: 1) { try await AddressSetChange.commit(changes) }
        } else {
            try await commit(zip(tables, old).flatMap { $0.commands(from: $1) })
        }
    }

    /// This is a separate transaction, so that a kernel without `nft_connlimit` still gets the policy.
    private func limitConnections() async {
        let size = ConnectionLimit.tableSize
        let commands = ConnectionLimit.all(tableSize: size).flatMap { $0.commands(bridge: bridge) }
        do { try await commit(commands) } catch {
            logger.warning("cannot limit the connections of containers", metadata: ["reason": "\(error)"])
        }
    }

    private func commit(_ commands: [String]) async throws {
        guard !commands.isEmpty else { return }
        try await watch.commit(transactions: 1) { _ = try await self.nft(commands) }
    }
}
