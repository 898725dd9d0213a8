import Glibc
import Logging
import StellarCore
import StellarNet
import StellarState
import StellarSystem
import Synchronization

/// Measures Caddy's load, and drives the defences against floods: `ClientLimiter` and ``HTTP1Fallback``.
///
/// It has its own controller, because the proxy's supervisor waits for an overloaded Caddy.
final class ProxyLoadMonitor: Sendable {
    private let process: CaddyProcess
    private let clock: HostClock
    private let logger: Logger
    private let checks: Controller
    private let limiter: ClientLimiter
    private let fallback = Mutex(HTTP1Fallback())
    /// Caddy runs in the daemon's cgroup.
    private let memoryEventsFile = ProxyLoadMonitor.memoryEventsFile(cgroups: ProcFile.read("/proc/self/cgroup") ?? "")

    init(settings: NodeProxy.Settings, process: CaddyProcess, clock: HostClock, logger: Logger) {
        self.process = process
        self.clock = clock
        self.logger = logger
        checks = Controller(failure: "cannot limit the proxy's clients", clock: clock, logger: logger)
        limiter = ClientLimiter(
            httpPort: settings.httpPort,
            httpsPort: settings.httpsPort,
            trusted: settings.trustedProxies,
            logger: logger
        )
    }

    /// Checks the load until cancelled. Without a running Caddy, it waits for ``proxyStarted()``.
    func run(apps: @escaping @Sendable () async -> CaddyConfiguration.Apps) async {
        await checks.run(waitsFirst: true) { try await self.check(serving: apps()) }
    }

    func proxyStarted() { checks.wake() }

    func proxyCrashed(serving apps: CaddyConfiguration.Apps) {
        recordKills()
        fallback.withLock { $0.crashed(now: clock.now) }
        if requiresHTTP1(for: apps) {
            logger.warning("the proxy ran out of memory; serving only HTTP/1.1 for ten minutes")
        }
    }

    func requiresHTTP1(for apps: CaddyConfiguration.Apps) -> Bool { fallback.withLock { $0.applies(to: apps) } }

    /// Returns whether the fallback to HTTP/1.1 has just ended.
    func endFallbackIfDue() -> Bool { fallback.withLock { $0.endIfDue(now: clock.now) } }

    private func check(serving apps: CaddyConfiguration.Apps) async throws {
        let caddy = process.running
        recordKills()
        if var load = ProxyLoad(pid: caddy?.pid) {
            if caddy?.isRunning == true { fallback.withLock { $0.isShortOfMemory = load.isShortOfMemory } }
            load.isHTTP1Only = requiresHTTP1(for: apps)
            if await limiter.needsRestart(at: load, now: clock.now) {
                logger.error("caddy keeps half of this node's memory; killing it")
                caddy?.signal(SIGKILL)
            }
            try await limiter.check(load, now: clock.now)
        }
        if let delay = await limiter.delay(isProxyRunning: caddy != nil) { checks.wake(after: delay) }
    }

    private func recordKills() {
        guard let memoryEventsFile, let count = ProcFile.number(after: "oom_kill ", in: memoryEventsFile) else {
            return
        }
        fallback.withLock { $0.record(outOfMemoryKills: count, now: clock.now) }
    }

    /// Returns the file that counts out-of-memory kills, given the text of `/proc/PID/cgroup` (cgroups(7)).
    static func memoryEventsFile(cgroups: String) -> String? {
        let rows = cgroups.split(separator: "\n").map {
            $0.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false)
        }
        func path(of controller: Substring) -> Substring? { rows.first { $0.count == 3 && $0[1] == controller }?.last }
        if let group = path(of: "memory") { return "/sys/fs/cgroup/memory\(group)/memory.oom_control" }
        return path(of: "").map { "/sys/fs/cgroup\($0)/memory.events" }
    }
}
