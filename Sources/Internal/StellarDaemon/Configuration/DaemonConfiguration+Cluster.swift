import StellarState

extension DaemonConfiguration {
    /// A warning if other nodes can reach gossip but not the API, which is valid but probably unintended.
    var loopbackWarning: String? {
        guard HostPort(self.clusterAddress)?.isLoopback == false, HostPort(announcedAddress)?.isLoopback == true else {
            return nil
        }
        return "the API listens only on \(self.grpcAddress), so other nodes cannot call this one; set --agent-addr"
    }
}
