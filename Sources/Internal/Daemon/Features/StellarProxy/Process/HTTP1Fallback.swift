import StellarCore

/// Turns off HTTP/2 and HTTP/3 for a while after Caddy has run out of memory.
///
/// Caddy cannot limit a connection's streams. With HTTP/1.1, a connection has one request, so a client cannot hide its cost.
struct HTTP1Fallback {
    /// An attacker can force one or two restarts in this time.
    private static let duration = Duration.seconds(600)
    /// How long a node that is short of memory may take to notice that Caddy has exited.
    private static let detectionTime = Duration.seconds(30)

    /// The last measurement of the running Caddy.
    var isShortOfMemory = false
    private var end: ContinuousClock.Instant?
    private var hasCrashedAgain = false
    private var outOfMemoryKills: Int?
    private var lastKill: ContinuousClock.Instant?

    /// An `h2c` upstream usually serves gRPC, which needs HTTP/2. It loses that only at the second crash.
    func applies(to apps: CaddyConfiguration.Apps) -> Bool {
        hasCrashedAgain || end != nil && !apps.hosts.flatMap(\.routes).contains { $0.options?.upstream == .h2c }
    }

    /// Records the kernel's count for Caddy's cgroup. A fast flood can get Caddy killed between two measurements.
    mutating func record(outOfMemoryKills count: Int, now: ContinuousClock.Instant) {
        if count > outOfMemoryKills ?? count { lastKill = now }
        outOfMemoryKills = count
    }

    mutating func crashed(now: ContinuousClock.Instant) {
        let wasKilled = lastKill.map { now - $0 < Self.detectionTime } ?? false
        lastKill = nil
        guard isShortOfMemory || wasKilled else { return }
        hasCrashedAgain = end != nil
        end = now + Self.duration
    }

    /// Returns whether the fallback has just ended.
    mutating func endIfDue(now: ContinuousClock.Instant) -> Bool {
        guard let due = end, due <= now else { return false }
        end = nil
        hasCrashedAgain = false
        return true
    }
}
