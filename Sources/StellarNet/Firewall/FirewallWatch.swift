import CStellarLinux
import StellarSystem

/// Detects changes that other programs make to the host's firewall, without starting a process.
///
/// The kernel increments the ruleset's generation ID for each nftables transaction. Any step that is not one of our own
/// transactions is a foreign change. This covers `iptables` with the nftables backend, but not legacy iptables.
actor FirewallWatch {
    /// `NFNLGRP_NFTABLES` of linux/netfilter/nfnetlink.h.
    private static let group: UInt32 = 7

    private let readGeneration: @Sendable () async -> UInt32?
    private let lock = AsyncLock()
    private var expected: UInt32?
    private var mismatches = 0

    init(readGeneration: @escaping @Sendable () async -> UInt32? = { await FirewallWatch.generation() }) {
        self.readGeneration = readGeneration
    }

    /// Yields after any change, including our own.
    static func changes() -> AsyncStream<Void> {
        NetlinkNotifications.arrivals(family: NETLINK_NETFILTER, groups: [group])
    }

    /// Returns a number that stays the same until another program may have changed the rules. Read it before checking them.
    func epoch() async -> Int {
        await lock.withLock {
            await compare()
            return mismatches
        }
    }

    /// Makes one of our own changes. If `body` throws, whatever it has committed counts as foreign.
    ///
    /// - Parameter transactions: The number of nftables transactions that `body` commits. Each must change something.
    func commit(transactions: Int, _ body: @Sendable () async throws -> Void) async throws {
        try await lock.withLock {
            await compare()
            try await body()
            expected = expected.map { $0 &+ UInt32(transactions) }
            await compare()
        }
    }

    private func compare() async {
        let generation = await readGeneration()
        if generation == nil || generation != expected { mismatches += 1 }
        expected = generation
    }

    /// The ruleset's generation ID (linux/netfilter/nf_tables.h); nil if the kernel does not report it.
    static func generation() async -> UInt32? {
        try? await BlockingThreads.run { () -> UInt32? in
            var session = NetlinkSession(try KernelNetlinkSocket(protocol: NETLINK_NETFILTER))
            // NFNL_SUBSYS_NFTABLES and NFT_MSG_GETGEN, with an empty struct nfgenmsg.
            var request = NetlinkMessageBuilder(type: 10 << 8 | 16)
            request.append(UInt32(0))
            let response = try session.get(request, "read the firewall's generation")
            // NFTA_GEN_ID.
            let id = try NetlinkParser.attributes(in: response.payload.dropFirst(4))[1]
            return NetlinkParser.number(id, as: UInt32.self).map { UInt32(bigEndian: $0) }
        }
    }
}
