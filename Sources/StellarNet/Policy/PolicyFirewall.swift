import Logging
import StellarSystem

/// Installs a ``NetworkPolicy`` in nftables. Each update is one transaction, and contains only what has changed.
actor PolicyFirewall {
    nonisolated let watch = FirewallWatch()
    private let bridge: String
    private let logger: Logger
    private let lock = AsyncLock()
    private var policy: NetworkPolicy?
    private var ipv6Guards: NodeGuards?
    private var carriesClientAddresses = true
    /// The tables in the kernel; nil if their contents are unknown.
    private var installed: [NFTable]?
    /// The ``FirewallWatch/epoch()`` in which the tables were last known to be intact.
    private var checkedEpoch: Int?

    init(bridge: String, logger: Logger) {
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

    /// Installs the rules again if another program has removed them, and returns whether it did.
    func repair() async throws -> Bool {
        try await lock.withLock {
            guard let policy, await !isIntact() else { return false }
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

    private func install(_ policy: NetworkPolicy) async throws {
        var policy = policy
        policy.ipv6Guards = ipv6Guards
        policy.carriesClientAddresses = carriesClientAddresses
        var tables = policy.tables(bridge: bridge)
        // An update fails if another program has changed the tables.
        let isUpdated =
            if let old = installed.take() { (try? await update(from: old, to: tables)) != nil } else { false }
        if !isUpdated {
            checkedEpoch = await watch.epoch()
            tables = try await replaceTables(with: policy)
            await limitConnections()
        }
        installed = tables
    }

    /// A kernel without `nft_nat` still gets the policy, but not the rules of ``ClientAddress``.
    private func replaceTables(with policy: NetworkPolicy) async throws -> [NFTable] {
        func replace(carryingAddresses: Bool) async throws -> [NFTable] {
            var policy = policy
            policy.carriesClientAddresses = carryingAddresses
            let tables = policy.tables(bridge: bridge)
            try await commit(tables.flatMap { $0.commands(from: nil) })
            carriesClientAddresses = carryingAddresses
            return tables
        }
        do { return try await replace(carryingAddresses: true) } catch {
            let tables = try await replace(carryingAddresses: false)
            logger.warning("cannot keep client addresses between nodes", metadata: ["reason": "\(error)"])
            return tables
        }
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
        let text = ProcFile.read("/proc/sys/net/netfilter/nf_conntrack_max") ?? ""
        let size = Int(text.prefix { $0 != "\n" }) ?? 0
        let commands = ConnectionLimit.all(tableSize: size).flatMap { $0.commands(bridge: bridge) }
        do { try await commit(commands) } catch {
            logger.warning("cannot limit the connections of containers", metadata: ["reason": "\(error)"])
        }
    }

    private func commit(_ commands: [String]) async throws {
        guard !commands.isEmpty else { return }
        try await watch.commit(transactions: 1) { _ = try await self.nft(commands) }
    }

    private func nft(_ commands: [String]) async throws -> String {
        let path = try await BlockingThreads.run { try ProgramSearch.require("nft", from: "nftables") }
        return try await ProgramRun.output(
            of: path,
            ["-f", "-"],
            input: commands.joined(separator: "\n") + "\n",
            command: "nft"
        )
    }
}
