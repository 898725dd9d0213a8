package import Logging
import StellarAPI
import StellarCore
import StellarState
import StellarStore
import StellarSystem
import SwiftProtobuf

/// Keeps this node's ``NodeAddresses`` in the store up to date, and records its group once they are known.
package actor AddressKeeper {
    /// How often to read the interfaces, in case a notification was lost.
    package static let pollInterval = Duration.seconds(30)
    /// How often to resolve or verify a public address. It matches the usual TTL of dynamic DNS.
    private static let discoveryInterval = Duration.seconds(60)
    /// A node that accepts no connections rarely starts to, and its traffic may be metered.
    private static let hiddenInterval = Duration.seconds(1800)
    /// How often a new node checks whether its store has synced. It gets no apps until then.
    private static let syncInterval = Duration.milliseconds(200)
    /// Leaves the other node time to call back.
    private static let callLimit = Duration.seconds(15)

    private let policy: AddressPolicy
    private let cluster: ClusterOperations
    private let path: String
    private let groups: GroupChooser
    private let logger: Logger
    private let publishing: Controller
    private let discovery: Controller
    private var discovered: [String] = [] {
        didSet { if discovered != oldValue { publishing.wake() } }
    }
    private var nextCheck: ContinuousClock.Instant?

    /// - Parameter path: The file that keeps a learned address across restarts.
    /// - Parameter isInMainGroup: Whether the node starts a cluster, or is in one that cannot have hidden nodes.
    package init(policy: AddressPolicy, cluster: ClusterOperations, path: String, isInMainGroup: Bool, logger: Logger) {
        groups = GroupChooser(cluster: cluster, isMain: isInMainGroup)
        self.policy = policy
        self.cluster = cluster
        self.path = path
        self.logger = logger
        publishing = Controller(
            failure: "cannot record this node's addresses",
            interval: Self.pollInterval,
            clock: cluster.clock,
            logger: logger
        )
        discovery = Controller(
            failure: "cannot update this node's public address",
            interval: Self.discoveryInterval,
            clock: cluster.clock,
            logger: logger
        )
    }

    package nonisolated var warnings: [String] { publishing.problems + discovery.problems }

    private var configured: String {
        if case .address(let address) = policy.setting { address } else { "" }
    }

    /// The first line of the file. A learned address is valid only until the operator changes the setting.
    private var header: String { "configured=\(configured)" }

    private var current: NodeAddresses {
        policy.addresses(
            ipv4: AddressDetection.candidates(),
            ipv6: AddressDetection.ipv6Candidates(),
            discovered: discovered
        )
    }

    /// Writes the first record, without waiting for the network.
    package func load() async {
        if case .name = policy.setting {
            discovered = cluster.store.addresses(of: cluster.own.id)?.public ?? []
        } else if let text = ProcFile.read(path) {
            let lines = text.split(whereSeparator: \.isNewline).map { String($0) }
            if lines.first == header { discovered = lines.filter(AddressPolicy.isPublicIPv4) }
        }
        await publishing.attempt { try await self.publish() }
    }

    /// - Parameter changes: Yields when the host's addresses may have changed.
    package nonisolated func run(on changes: any AsyncSequence & Sendable) async {
        // A node that was forgotten must write its record again.
        let feeds: [any AsyncSequence & Sendable] = [
            changes, cluster.store.changes(in: Tables.nodeAddresses), cluster.store.changes(in: Tables.nodeInfo),
        ]
        async let _ = wakeAfterFirstSync()
        async let _ = publishing.run(on: feeds) { try await self.publish() }
        await discovery.run(on: [cluster.store.changes(in: Tables.nodeAddresses)]) {
            try await self.discoverAndChooseGroup()
        }
    }

    /// Waits for the other nodes' records and for this node's public address, because the choice is final.
    private func discoverAndChooseGroup() async throws {
        let hasRecords = cluster.store.hasExchanged
        try await discover()
        if hasRecords, groups.isPending { try await groups.choose(given: current) }
    }

    private func wakeAfterFirstSync() async {
        while groups.isPending, !cluster.store.hasExchanged {
            guard (try? await cluster.clock.sleep(for: Self.syncInterval)) != nil else { return }
        }
        if groups.isPending { discovery.wake() }
    }

    private func publish() async throws {
        try await groups.recordIfKnown()
        let addresses = current
        let node = cluster.own.id
        guard cluster.store.addresses(of: node) != addresses, !cluster.store.isForgotten(node) else { return }
        nextCheck = nil
        try await cluster.store.update(node, in: Tables.nodeAddresses, to: addresses)
        let local = addresses.local.joined(separator: ",")
        let outside = addresses.public.joined(separator: ",")
        logger.info("recorded this node's addresses", metadata: ["local": "\(local)", "public": "\(outside)"])
    }

    private func discover() async throws {
        guard case .name(let name) = policy.setting else { return try await learn() }
        let found = await HostResolver.addresses(of: name, includesIPv6: true, clock: cluster.clock)
        guard !found.isEmpty else {
            throw StellarError(.unavailable, "cannot resolve \(name); check its DNS record, or change PublicAddress")
        }
        discovered = found.sorted()
    }

    private func learn() async throws {
        guard policy.learns(local: current.local) else { return }
        if let nextCheck, cluster.clock.now < nextCheck { return }
        guard let response = await ask(), AddressPolicy.isPublicIPv4(response.source) else { return }
        // One failed call back does not withdraw an address that the node still has.
        let isKept = response.isSourceReachable || discovered == [response.source]
        let learned = isKept && !response.isConfiguredReachable ? [response.source] : []
        if learned != discovered {
            try Disk.replace(path, with: ([header] + learned).joined(separator: "\n"))
            discovered = learned
        }
        nextCheck = current.public.isEmpty ? cluster.clock.now + Self.hiddenInterval : nil
    }

    /// Calls one other node at its public address. Nodes that seem down are the last resort, because a changed address
    /// may be the reason.
    private func ask() async -> PeerNodeCheckAddressResponse? {
        let available = await cluster.nodes().availableIDs
        let others = cluster.store.rows(in: Tables.nodeAddresses).filter {
            $0.key != cluster.own.id && $0.value.public.contains(where: AddressPolicy.isPublicIPv4)
        }
        guard let other = others.filter({ available.contains($0.key) }).randomElement() ?? others.randomElement(),
            let host = other.value.public.first(where: AddressPolicy.isPublicIPv4)
        else { return nil }
        var request = PeerNodeCheckAddressRequest()
        request.port = UInt32(policy.apiPort)
        request.configured = configured
        let address = "\(host):\(other.value.apiPort)"
        let client = try? await cluster.clients.client(address, of: other.key, limit: Self.callLimit)
        return try? await client?.peerNode.checkAddress(request)
    }
}
