import StellarNet
import StellarSystem

/// Watches the requests that Caddy has in flight.
struct ProxyRequests: Sendable {
    /// How long Caddy may keep using its cached list of replicas: ``CaddyReverseProxy/refresh``, and a margin for a busy
    /// machine. Its admin API can neither show nor clear that cache, so there is no event to wait for.
    private static let refreshTime = Duration.milliseconds(250)

    let process: CaddyProcess
    let clock: HostClock

    /// Waits until no request to these replicas is in flight, or until the timeout. They must have left the routes.
    func waitUntilDrained(_ targets: Set<ProxyTarget>, within timeout: Duration) async {
        let end = clock.now + timeout
        try? await clock.sleep(for: Self.refreshTime)
        var delay: Duration = ReplicaDrain.pollDelays.first
        while clock.now < end {
            if let busy = try? await process.admin.requests() {
                if targets.isDisjoint(with: busy.keys) { return }
            } else if process.running == nil {
                // Caddy is not running. A Caddy that is only slow to respond may still have requests in flight.
                return
            }
            try? await clock.sleep(for: delay)
            delay = ReplicaDrain.pollDelays.delay(after: delay)
        }
    }
}
