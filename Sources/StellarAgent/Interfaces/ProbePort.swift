package import StellarCore

/// Checks whether replicas of this node work. ``HostProbes`` is the real one.
package protocol ProbePort: Sendable {
    /// The check that an image itself has; nil without one.
    func check(ofImage reference: String) async throws -> HealthCheck?
    /// Runs a check once, within its time limit.
    ///
    /// - Parameter address: nil where the replica has no network.
    func run(_ check: HealthCheck, _ id: ContainerID, at address: IPv4Address?) async -> ProbeFinding
}

/// What a check came to.
package enum ProbeFinding: Sendable, Hashable {
    case healthy
    /// In the words of the check.
    case unhealthy(String)
    /// It could not be run, for a reason that is not the replica's.
    case unknown
}
