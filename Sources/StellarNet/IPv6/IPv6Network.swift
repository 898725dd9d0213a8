import CStellarLinux
import Logging
import StellarCore
import StellarSystem

/// Gives containers outbound IPv6, and serves published ports over IPv6.
///
/// It changes nothing until the host has an IPv6 address. Errors are logged and not thrown, because IPv4 works regardless.
actor IPv6Network {
    /// `RTNLGRP_IPV6_IFADDR` of linux/rtnetlink.h.
    static let addressGroup: UInt32 = 9

    private let routes: IPv6Routes
    private let forwarding: IPv6Forwarding
    private let policy: PolicyFirewall
    private let logger: Logger
    private var relay: PortRelay?
    private var addresses: Set<IPv6Address> = []
    private var problem: String?
    /// The rules that were last confirmed, as changes to an empty firewall, and the ``Firewall/epoch()`` at that time.
    private var checked: (rules: [NodeFirewall.Change], epoch: Int)?
    /// Whether containers get IPv6 addresses.
    private(set) var isEnabled = false

    init(_ configuration: ContainerNetworkConfiguration, policy: PolicyFirewall, logger: Logger) {
        routes = IPv6Routes(bridge: configuration.bridge)
        forwarding = IPv6Forwarding(record: "\(configuration.stateDirectory)/closed-interfaces6")
        self.policy = policy
        self.logger = logger
    }

    /// Whether the host's addresses have changed since the last update.
    func isOutdated() async -> Bool { (try? await Self.hostAddresses()) != addresses }

    private static func hostAddresses() async throws -> Set<IPv6Address> {
        try await BlockingThreads.run { IPv6Address.global(in: ProcFile.read("/proc/net/if_inet6") ?? "") }
    }

    /// Brings the host up to date, and restores whatever was removed. Calls must not overlap.
    func update(_ node: NodeFirewall) async {
        do {
            addresses = try await Self.hostAddresses()
            if relay == nil, !addresses.isEmpty { relay = PortRelay(logger: logger) }
            await relay?.serve(node.forwards ?? [], on: addresses.union([.loopback]))
            // Forwarding needs its rules even after the host has lost its addresses.
            let wasEnabled = try await BlockingThreads.run { [forwarding] in forwarding.isRecorded }
            guard wasEnabled || !addresses.isEmpty else { return }
            try await policy.allowIPv6(guards: node.guards)
            let closed = try await BlockingThreads.run { [forwarding] in try forwarding.closedInterfaces() }
            let lowest: IPv6Address? = addresses.min { $0.rawValue < $1.rawValue }
            try await ensure(IPv6Firewall(node: node, closedInterfaces: closed, hostAddress: lowest))
            try await BlockingThreads.run { [routes, forwarding] in
                try routes.add(node.subnet)
                try forwarding.enable()
            }
            isEnabled = true
            problem = nil
        } catch {
            guard !Task.isCancelled, exchange(&problem, with: "\(error)") != "\(error)" else { return }
            logger.warning("cannot set up IPv6 for containers", metadata: ["reason": "\(error)"])
        }
    }

    private func ensure(_ rules: IPv6Firewall) async throws {
        let firewall = Firewall(rules: rules.node, watch: policy.watch, isIPv6: true)
        let wanted = rules.changes(from: FirewallTables(""))
        let epoch = try await firewall.epoch()
        if let checked, checked.rules == wanted, checked.epoch == epoch { return }
        checked = nil
        try await firewall.apply { @Sendable in rules.changes(from: $0) }
        checked = epoch.map { (wanted, $0) }
    }

    func connect(_ container: IPv4Address, namespace: String) async {
        guard isEnabled else { return }
        do {
            try await BlockingThreads.run { [routes] in try routes.connect(container, namespace: namespace) }
        } catch {
            // The container may have disabled IPv6, or may just have been removed.
            logger.debug("cannot give a container an IPv6 address", metadata: ["reason": "\(error)"])
        }
    }

    func closePorts() async { await relay?.serve([], on: []) }

    /// Undoes ``update(_:)``, except for the routes, which are removed with the bridge.
    func remove(_ node: NodeFirewall) async throws {
        isEnabled = false
        checked = nil
        await closePorts()
        guard try await BlockingThreads.run({ [forwarding] in forwarding.isRecorded }) else { return }
        try await BlockingThreads.run { [forwarding] in try forwarding.restore() }
        try await Firewall(rules: node, watch: policy.watch, isIPv6: true).remove()
        try await BlockingThreads.run { [forwarding] in try FileSystem.remove(forwarding.record) }
    }
}

extension ContainerNetwork {
    /// Follows the host's IPv6 addresses until cancelled, and then closes the published IPv6 ports.
    package func followIPv6() async {
        guard let ipv6 = firewall.ipv6 else { return }
        for await _ in NetlinkNotifications.arrivals(family: NETLINK_ROUTE, groups: [IPv6Network.addressGroup]) {
            // An error is recorded in `problem`, and the next repair tries again.
            if await ipv6.isOutdated() { _ = try? await repair() }
        }
        if Task.isCancelled { await ipv6.closePorts() }
    }

    /// Gives IPv6 to the containers that started before the host had it, and restores lost neighbour entries.
    func repairIPv6Attachments() async throws {
        guard let ipv6 = firewall.ipv6, await ipv6.isEnabled else { return }
        for id in try await attachedIDs() {
            if let address = try? await attachment(id)?.address {
                await ipv6.connect(address, namespace: namespacePath(id))
            }
        }
    }
}
