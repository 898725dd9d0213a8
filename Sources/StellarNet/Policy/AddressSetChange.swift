import CStellarLinux
import StellarCore

/// Adds an IPv4 address to an nftables set, or removes it, without starting nft(8).
///
/// Every node with containers does this whenever a container starts or stops anywhere in the cluster, and every node
/// does it when another one joins.
struct AddressSetChange: Sendable, Hashable {
    /// A batch is one datagram, which must fit in the socket's default send buffer of about 200 KB.
    private static let maximumBatch = 500
    /// `NFPROTO_INET` and `NFPROTO_IPV4` of linux/netfilter.h.
    private static let families: [Substring: UInt8] = ["inet": 1, "ip": 2]

    var family: UInt8
    var table: String
    var set: String
    var address: IPv4Address
    var isAdded: Bool

    /// Returns the changes that turn `old` into `new`; nil if anything else differs, or if there are too many for one batch.
    static func changes(from old: [NFTable], to new: [NFTable]) -> [AddressSetChange]? {
        var changes: [AddressSetChange] = []
        for (old, new) in zip(old, new) where old != new {
            let words = new.name.split(separator: " ")
            guard let family = families[words[0]], old.chains == new.chains, old.sets.keys == new.sets.keys else {
                return nil
            }
            let table = String(words[1])
            for (name, set) in new.sets {
                for element in set.elements.symmetricDifference(old.sets[name]?.elements ?? []) {
                    guard let address = IPv4Address(element), changes.count < maximumBatch else { return nil }
                    changes.append(
                        Self(
                            family: family,
                            table: table,
                            set: name,
                            address: address,
                            isAdded: set.elements.contains(element)
                        )
                    )
                }
            }
        }
        return changes
    }

    /// Applies the changes in one transaction. It fails without effect if any of them would change nothing.
    static func commit(_ changes: [AddressSetChange]) async throws {
        try await BlockingThreads.run {
            var session = NetlinkSession(try KernelNetlinkSocket(protocol: NETLINK_NETFILTER))
            try session.execute(nftablesBatch: changes.map(\.request), "update the firewall's sets")
        }
    }

    /// The constants are from linux/netfilter/nf_tables.h.
    private var request: NetlinkMessageBuilder {
        // NFT_MSG_NEWSETELEM or NFT_MSG_DELSETELEM.
        let type: Int = isAdded ? 12 : 14
        var request = NetlinkMessageBuilder(type: 10 << 8 | type, flags: isAdded ? NLM_F_CREATE | NLM_F_EXCL : 0)
        // struct nfgenmsg.
        for byte: UInt8 in [family, 0, 0, 0] { request.append(byte) }
        request.attribute(1, string: table)
        request.attribute(2, string: set)
        // NFTA_SET_ELEM_LIST_ELEMENTS, NFTA_LIST_ELEM and NFTA_SET_ELEM_KEY with NLA_F_NESTED, then NFTA_DATA_VALUE.
        request.nested(0x8003) { list in
            list.nested(0x8001) { element in element.nested(0x8001) { $0.attribute(1, address.octets) } }
        }
        return request
    }
}
