package import StellarCore
package import StellarSystem

/// Runs health checks against this node's replicas. The daemon implements it in `HostProbes`.
package protocol ProbeBackend: Sendable {
    /// The health check that the image declares, if any.
    func check(ofImage reference: String) async throws -> HealthCheck?
    /// Runs a health check once, within its timeout.
    ///
    /// - Parameter address: nil if the replica has no network.
    func run(_ check: HealthCheck, _ id: ContainerID, at address: IPv4Address?) async -> ProbeResult
    /// The listening TCP sockets in the network namespace of a process.
    func listeningSockets(ofProcess pid: UInt32) async -> [Listener]
    /// Whether a node's proxy answers `/healthz` at an IPv4 or IPv6 address.
    func proxyAnswers(at address: String) async -> Bool
}

/// The result of one health check.
package enum ProbeResult: Sendable, Hashable {
    case healthy
    /// The check failed with this output.
    case unhealthy(String)
    /// The readiness check failed, and the process listens on other addresses or ports, as the text explains.
    case wrongAddress(String)
    /// The check calls a program that the container lacks. `isListening` says whether the process has opened a port.
    case missingProgram(String, isListening: Bool = false)
    /// The check could not be run, through no fault of the replica.
    case unknown
}
