package import StellarCore

/// Why an address cannot be allocated or reserved.
package enum AddressPoolError: Error, Sendable, Hashable, CustomStringConvertible {
    /// Every address of the subnet is allocated.
    case exhausted(IPv4Subnet)
    /// The subnet has no room for any container.
    case tooSmall(IPv4Subnet)
    /// The address is outside the subnet's container range.
    case outside(IPv4Address, IPv4Subnet)
    /// The address is allocated to another ID.
    case taken(IPv4Address, by: String)

    package var description: String {
        switch self {
        case .exhausted(let subnet):
            "IP allocation exhausted: all \(subnet.containerAddressCount) addresses of \(subnet) are in use"
        case .tooSmall(let subnet):
            "\(subnet) has no addresses for containers; a node's subnet must be /29 or larger"
        case .outside(let address, let subnet):
            "\(address) is not a valid container address in \(subnet)"
        case .taken(let address, let holder):
            "\(address) is already allocated to \(holder)"
        }
    }
}

/// Allocates IP addresses from a node's subnet to container IDs.
///
/// ## Design
/// This is a pure value: the daemon stores allocations and restores them with ``reserve(_:for:)``. Every address except
/// the network, gateway and broadcast addresses can be allocated. Unused addresses go first, in ascending order. After
/// that, the least recently freed address is reused, which gives stale ARP entries, DNS responses and connections the
/// most time to expire. Allocating for the same ID again returns the same address.
package struct AddressPool: Sendable, Hashable {
    /// The node's subnet.
    package let subnet: IPv4Subnet
    private var byID: [String: IPv4Address]
    private var byAddress: [IPv4Address: String]
    /// Where the search for an unused address continues; nil when there is none.
    private var next: IPv4Address?
    /// Freed addresses, oldest first.
    private var freed: [IPv4Address]

    /// A pool with every address free.
    ///
    /// - Parameter freed: The distinct addresses that were in use earlier, least recently freed first.
    package init(subnet: IPv4Subnet, freed: [IPv4Address] = []) {
        self.subnet = subnet
        byID = [:]
        byAddress = [:]
        next = subnet.containerAddresses?.lowerBound
        self.freed = freed.filter { subnet.containerAddresses?.contains($0) == true }
    }

    /// Returns the address allocated to `id`, allocating one if necessary.
    package mutating func allocate(_ id: String) throws(AddressPoolError) -> IPv4Address {
        if let held = byID[id] { return held }
        guard let range = subnet.containerAddresses else { throw .tooSmall(subnet) }
        while let candidate = next {
            next = candidate < range.upperBound ? candidate.advanced(by: 1) : nil
            if byAddress[candidate] == nil, !freed.contains(candidate) {
                hold(candidate, id)
                return candidate
            }
        }
        guard !freed.isEmpty else { throw .exhausted(subnet) }
        let oldest = freed.removeFirst()
        hold(oldest, id)
        return oldest
    }

    /// Allocates a service address from the upper half of the subnet; nil if that half is full.
    ///
    /// The search starts at a hash of `id`. A service that is deleted and deployed again therefore usually gets its old address
    /// back, and another service rarely gets it.
    package mutating func allocateForService(_ id: String) -> IPv4Address? {
        if let held = byID[id] { return held }
        guard let last = subnet.containerAddresses?.upperBound else { return nil }
        let count = subnet.containerAddressCount / 2
        // FNV-1a, because Swift's own hashes differ between runs.
        let hash = id.utf8.reduce(UInt32(2_166_136_261)) { ($0 ^ UInt32($1)) &* 16_777_619 }
        for step in 0..<count {
            let candidate = IPv4Address(rawValue: last.rawValue - UInt32((Int(hash) + step) % count))
            guard byAddress[candidate] == nil else { continue }
            freed.removeAll { $0 == candidate }
            hold(candidate, id)
            return candidate
        }
        return nil
    }

    /// Restores a stored allocation. Allocations can be restored in any order, and more than once.
    package mutating func reserve(_ address: IPv4Address, for id: String) throws(AddressPoolError) {
        guard let range = subnet.containerAddresses, range.contains(address) else { throw .outside(address, subnet) }
        if let holder = byAddress[address] {
            guard holder == id else { throw .taken(address, by: holder) }
            return
        }
        if byID[id] != nil { release(id) }
        freed.removeAll { $0 == address }
        hold(address, id)
    }

    /// Frees and returns the address allocated to `id`, if any.
    @discardableResult
    package mutating func release(_ id: String) -> IPv4Address? {
        guard let address = byID.removeValue(forKey: id) else { return nil }
        byAddress[address] = nil
        freed.append(address)
        return address
    }

    /// The address `id` holds, or nil.
    package func address(of id: String) -> IPv4Address? {
        byID[id]
    }

    /// All allocations, sorted by address.
    package var allocations: [(id: String, address: IPv4Address)] {
        byID.map { (id: $0.key, address: $0.value) }.sorted { $0.address < $1.address }
    }

    private mutating func hold(_ address: IPv4Address, _ id: String) {
        byID[id] = address
        byAddress[address] = id
    }
}
