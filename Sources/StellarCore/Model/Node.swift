/// A machine in the cluster, as seen by placement and by API clients.
public struct Node: Sendable, Hashable, Codable, Identifiable {
    /// The node's unique name. By default, this is its host name.
    public var id: String
    /// The address of the node's API, as `host:port`. Placement does not use it.
    public var address: String
    /// The node's labels, which a ``PlacementPreference`` can select or spread over.
    public var labels: Labels
    /// The node's platform, CPUs and memory. If `nil`, placement assumes that any service fits.
    public var capacity: NodeCapacity?

    /// Creates a node. Placement requires only `id`.
    public init(id: String, address: String = "", labels: Labels = [:], capacity: NodeCapacity? = nil) {
        self.id = id
        self.address = address
        self.labels = labels
        self.capacity = capacity
    }
}

/// The platform, CPUs and memory of a node, as the node reports them.
public struct NodeCapacity: Sendable, Hashable, Codable {
    /// The node's platform in OCI image index notation, such as `linux/amd64` or `linux/arm/v7`.
    public var platform: String
    /// The number of CPUs, in thousandths. For example, 2000 is two CPUs.
    public var cpuMillis: UInt64
    /// The memory that containers may use, in bytes.
    public var memory: UInt64

    /// Creates a capacity from a platform, thousandths of a CPU, and bytes of memory.
    public init(platform: String, cpuMillis: UInt64, memory: UInt64) {
        self.platform = platform
        self.cpuMillis = cpuMillis
        self.memory = memory
    }
}

/// The number of replicas assigned to a node, and the resources that they reserve.
public struct NodeLoad: Sendable, Hashable {
    /// The number of replicas.
    public var replicas: Int
    /// The sum of the replicas' CPU reservations, in thousandths of a CPU.
    public var cpuMillis: UInt64
    /// The sum of the replicas' memory reservations, in bytes.
    public var memory: UInt64

    /// Creates a load. The defaults describe an empty node.
    public init(replicas: Int = 0, cpuMillis: UInt64 = 0, memory: UInt64 = 0) {
        self.replicas = replicas
        self.cpuMillis = cpuMillis
        self.memory = memory
    }

    /// Adds one replica of `service` to the load. The sums stop at the maximum of their type.
    ///
    /// A job reserves nothing, because it is usually not running.
    public mutating func add(_ service: Service) {
        replicas = replicas.addingClamped(1)
        guard service.job == nil else { return }
        cpuMillis = cpuMillis.addingClamped(service.reservations.cpuMillis ?? 0)
        memory = memory.addingClamped(service.reservations.memory ?? 0)
    }

    /// Returns whether the node has enough unreserved memory for another replica. This is always true if the service
    /// reserves no memory or the capacity is unknown.
    package func hasMemory(for service: Service, on capacity: NodeCapacity?) -> Bool {
        guard let capacity, let wanted = service.reservations.memory else { return true }
        return memory.addingClamped(wanted) <= capacity.memory
    }

    /// Returns whether another replica would overcommit the node's CPUs. CPUs are time-shared, so this lowers the
    /// node's rank but does not exclude it.
    package func lacksCPU(for service: Service, on capacity: NodeCapacity?) -> Bool {
        guard let capacity, let wanted = service.reservations.cpuMillis else { return false }
        return cpuMillis.addingClamped(wanted) > capacity.cpuMillis
    }
}

extension FixedWidthInteger {
    /// Adds a number that is not negative, saturating at the type's maximum.
    func addingClamped(_ other: Self) -> Self {
        let (sum, overflow) = addingReportingOverflow(other)
        return overflow ? .max : sum
    }
}
