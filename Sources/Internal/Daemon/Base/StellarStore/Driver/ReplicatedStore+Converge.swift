import StellarSystem
import Synchronization

/// Waits for this node's writes to reach other nodes.
extension ReplicatedStore {
    /// How long to wait for a node to acknowledge a write before asking it. Gossip and the acknowledgement normally
    /// take less.
    static let reportLimit = Duration.milliseconds(700)
    /// The timeout for asking a node.
    static let responseLimit = Duration.seconds(1)

    /// Sets the transport for ``waitConverged(_:within:)``. Call it before ``synchronize(gossip:peers:trust:)``.
    package func connect(_ peers: any StoreTransport) {
        state.withLock { $0.peers = peers }
    }

    /// Waits until every live node has this node's writes up to `stamp`; asks those that are behind.
    ///
    /// - Parameter limit: The timeout. When it expires, the current state of each node is returned.
    package func waitConverged(_ stamp: StoreStamp, within limit: Duration) async -> [StoreConvergence] {
        guard let peers = state.withLock({ $0.peers }) else { return [] }
        let deadline = clock.now + limit
        var reported: [String: StoreStamp] = [:]
        var silent: Set<String> = []
        while true {
            let others = await peers.others().filter { $0.state != .left }
            reported.merge(seen()) { max($0, $1) }
            let found = others.map { peer in
                let name = peer.name
                return StoreConvergence(
                    node: name,
                    state: Self.state(
                        of: peer,
                        reported: reported[name],
                        wanted: stamp,
                        isSilent: silent.contains(name)
                    )
                )
            }
            let laggards = found.filter { $0.state.isWorthWaiting }.map(\.node)
            let left = deadline - clock.now
            guard !laggards.isEmpty, left > .zero, !Task.isCancelled else { return found.sorted { $0.node < $1.node } }
            if await receivedReport(within: min(Self.reportLimit, left)) { continue }
            let responses = await peers.seen(
                node,
                by: laggards,
                limit: min(Self.responseLimit, max(deadline - clock.now, .milliseconds(100)))
            )
            for (name, response) in responses {
                switch response {
                case .success(let stamp):
                    reported[name] = max(reported[name] ?? .zero, stamp)
                    silent.remove(name)
                case .failure: silent.insert(name)
                }
            }
        }
    }

    private static func state(
        of peer: StorePeer,
        reported: StoreStamp?,
        wanted: StoreStamp,
        isSilent: Bool
    ) -> StoreConvergence.State {
        if let reported, reported >= wanted { return .reached }
        if peer.state == .dead { return .dead }
        return isSilent ? .unreachable : .behind
    }

    /// Waits for any node to acknowledge writes.
    ///
    /// - Returns: false on timeout.
    private func receivedReport(within limit: Duration) async -> Bool {
        let alarm = Alarm(clock: clock)
        alarm.set(clock.now + limit)
        let number = state.withLock { state in
            state.reportAlarmNumber += 1
            state.reportAlarms[state.reportAlarmNumber] = alarm
            return state.reportAlarmNumber
        }
        await alarm.wait()
        // A report removes the alarms that it wakes.
        return state.withLock { $0.reportAlarms.removeValue(forKey: number) } == nil
    }

    func wakeReportAlarms() {
        let alarms = state.withLock { state in
            defer { state.reportAlarms = [:] }
            return state.reportAlarms.values
        }
        for alarm in alarms { alarm.wake() }
    }
}

extension StoreConvergence.State {
    /// Whether the node may still receive the writes soon.
    fileprivate var isWorthWaiting: Bool {
        switch self {
        case .behind, .unreachable: true
        case .reached, .dead: false
        }
    }
}
