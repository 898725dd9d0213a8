package import Logging
import StellarCore
import StellarNet
import StellarState
package import StellarSystem

/// Measures the MTU of the path to each other node. This is the driver of `PathMTUSearch`.
///
/// The results become the MTUs of routes, so a narrow path does not affect the traffic to other nodes. With WireGuard,
/// ``NodeTunnels`` runs the monitor, because the store needs the results to sync. Otherwise ``NodeNetwork`` does.
package actor PathMTUMonitor {
    /// The way to a node. It is measured again when it changes.
    struct Path: Hashable {
        var address: IPv4Address
        /// The node that packets are sent to: a relay, or the node itself. nil while there is no tunnel.
        var nextHop: String?
        var isMetered = false
    }

    private static let replyTime = Duration.seconds(1)
    /// Keeps a round's packets within the default socket buffers.
    private static let nodesPerRound = 5
    /// Each node is checked in turn, so the traffic does not grow with the cluster.
    private static let intervalPerNode = Duration.seconds(20)

    /// The interval for a direct path on a metered link. Relayed paths are checked in turn, and when their relay's MTU changes.
    private static let meteredInterval = Duration.seconds(1800)

    /// Yields when ``limits`` has changed. It supports one reader.
    nonisolated let changes: AsyncStream<Void>
    private let changed: AsyncStream<Void>.Continuation
    private let controller: Controller
    private let clock: HostClock
    private let logger: Logger
    private let start: ContinuousClock.Instant
    private var source: IPv4Address?
    private var paths: [String: Path] = [:]
    private var searches: [String: PathMTUSearch] = [:]

    package init(clock: HostClock, logger: Logger) {
        self.clock = clock
        self.logger = logger
        start = clock.now
        controller = Controller(failure: "cannot measure the path MTU", clock: clock, logger: logger)
        (changes, changed) = AsyncStream.makeStream(of: Void.self, bufferingPolicy: .bufferingNewest(1))
    }

    /// The MTU to each node whose path carries less than the interface, in bytes.
    var limits: [String: UInt32] { searches.compactMapValues(\.limit) }

    package var problems: [String] {
        searches.filter(\.value.isBlocked).keys.sorted().map {
            "small packets reach node \($0), but those of \(PathMTUSearch.minimum) bytes or more are lost, so transfers "
                + "hang; check the MTU of the links and VPNs between the two nodes"
        }
    }

    /// Replaces the paths to measure, by node name.
    func measure(_ paths: [String: Path], from source: IPv4Address) {
        guard paths != self.paths || source != self.source else { return }
        searches = searches.filter { paths[$0.key] != nil }
        for (node, path) in paths where path != self.paths[node] { searches[node, default: PathMTUSearch()].restart() }
        self.paths = paths
        self.source = source
        controller.wake()
    }

    /// Runs until the task is cancelled.
    func run() async { await controller.run { try await self.probeDuePaths() } }

    private func probeDuePaths() async throws {
        let due = searches.filter { start + $0.value.due <= clock.now }.sorted { $0.value.due < $1.value.due }
        if let source, !due.isEmpty { try await probe(due.prefix(Self.nodesPerRound).map(\.key), from: source) }
        if let next = searches.values.map(\.due).min() { controller.wake(at: start + next) }
    }

    private func probe(_ nodes: [String], from source: IPv4Address) async throws {
        guard let ceiling = try await Overlay.link(at: source)?.mtu else {
            throw StellarError(.unavailable, "no interface has the address \(source)")
        }
        // The socket is closed between rounds, because it receives all pings to the address.
        let pinger = try TunnelPinger(address: source)
        let probed = paths.filter { nodes.contains($0.key) }
        for (node, path) in probed {
            for size in searches[node]?.probes(upTo: ceiling) ?? [] { pinger.ping(path.address, bytes: size) }
        }
        let replies = await replies(to: pinger, from: probed.values.map(\.address))
        for (node, path) in probed where paths[node] == path {
            guard var search = searches[node] else { continue }
            search.record(
                answered: replies[path.address] ?? [],
                upTo: ceiling,
                at: clock.now - start,
                interval: interval(of: path, to: node)
            )
            guard searches.updateValue(search, forKey: node)?.limit != search.limit else { continue }
            logger.notice("path MTU changed", metadata: ["peer": "\(node)", "mtu": "\(search.limit ?? ceiling)"])
            changed.yield()
            guard path.isMetered else { continue }
            for (other, relayed) in paths where other != node && relayed.nextHop == node { searches[other]?.restart() }
        }
    }

    private func interval(of path: Path, to node: String) -> Duration {
        guard path.isMetered else { return Self.intervalPerNode * paths.count }
        return Self.meteredInterval * (path.nextHop == node ? 1 : paths.count)
    }

    /// Returns the sizes of the replies that arrive in time.
    private func replies(to pinger: TunnelPinger, from addresses: [IPv4Address]) async -> [IPv4Address: Set<UInt32>] {
        let reader = Task {
            var sizes: [IPv4Address: Set<UInt32>] = [:]
            for await echo in pinger.echoes where echo.isReply && addresses.contains(echo.source) {
                sizes[echo.source, default: []].insert(echo.bytes)
            }
            return sizes
        }
        try? await clock.sleep(for: Self.replyTime)
        reader.cancel()
        return await reader.value
    }
}
