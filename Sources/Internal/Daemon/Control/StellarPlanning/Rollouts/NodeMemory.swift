package import StellarCore

/// A measurement of a node's memory, in bytes.
package struct NodeMemory: Sendable, Hashable {
    /// What new processes can get without swapping.
    package var available: UInt64
    /// The memory that each measured replica uses.
    package var replicas: [ContainerID: UInt64] = [:]

    package init(available: UInt64) { self.available = available }
}
