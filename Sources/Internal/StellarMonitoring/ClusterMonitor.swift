package import Logging
import StellarCore
package import StellarPeers
package import StellarProxy
package import StellarState
import StellarStore
import StellarSystem

/// Takes snapshots of the cluster, and runs this node's monitoring tasks.
package actor ClusterMonitor {
    /// How often the disk is measured and the certificate files are read.
    private static let slowInterval = Duration.seconds(60)

    package nonisolated let meter: NodeMeter
    package nonisolated let receivers: AlertReceivers
    private let cluster: ClusterOperations
    private let cache: LiveAppCache
    private let proxy: NodeProxy
    private var certificates: (periods: [String: ClosedRange<Int64>], validUntil: ContinuousClock.Instant)?
    /// Set only while this node is running out of disk space.
    private var freeDiskPercent: Int?

    package init(
        cluster: ClusterOperations,
        cache: LiveAppCache,
        proxy: NodeProxy,
        meter: NodeMeter,
        transport: any AlertTransport
    ) {
        self.cluster = cluster
        self.cache = cache
        self.proxy = proxy
        self.meter = meter
        receivers = AlertReceivers(store: cluster.store, transport: transport)
    }

    package nonisolated func snapshot() async -> ClusterSnapshot {
        var snapshot = ClusterSnapshot(
            members: await cluster.nodes(),
            cache: cache,
            certificates: await certificatePeriods(),
            now: cluster.clock.unixSeconds
        )
        // A full disk may have kept this node from writing that to the store.
        if let free = await freeDiskPercent, let own = snapshot.nodes.firstIndex(where: { $0.name == snapshot.node }) {
            snapshot.nodes[own].freeDiskPercent = free
        }
        return snapshot
    }

    private func certificatePeriods() async -> [String: ClosedRange<Int64>] {
        if let certificates, cluster.clock.now < certificates.validUntil { return certificates.periods }
        var periods: [String: ClosedRange<Int64>] = [:]
        for certificate in await proxy.listCertificates() { periods[certificate.host] = certificate.monitoredPeriod }
        certificates = (periods, cluster.clock.now + Self.slowInterval)
        return periods
    }

    /// Runs until the task is cancelled.
    ///
    /// - Parameter directories: The directories whose file systems are watched for low disk space.
    package nonisolated func run(watching directories: [String], logger: Logger) async {
        let store = cluster.store
        let sender = AlertSender(store: store, transport: receivers.transport, clock: cluster.clock)
        let alerts = Controller(failure: "cannot send alerts", clock: cluster.clock, logger: logger)
        let disk = Controller(
            failure: "cannot report disk space",
            interval: Self.slowInterval,
            clock: cluster.clock,
            logger: logger
        )
        await withDiscardingTaskGroup { group in
            group.addTask { try? await self.meter.run() }
            group.addTask { await disk.run(waitsFirst: true) { try await self.reportDiskSpace(of: directories) } }
            await alerts.run(on: [store.changes(in: Tables.alertReceivers)]) {
                guard !store.entries(in: Tables.alertReceivers).isEmpty else { return await sender.pause() }
                alerts.wake(after: AlertSender.interval)
                guard AlertSender.isSender(among: await cluster.nodes(), store: store) else {
                    return await sender.pause()
                }
                try await sender.update(await snapshot())
            }
        }
    }

    /// Publishes the free disk space once it falls below 10%, until it recovers to 12%. A node with enough space writes
    /// nothing.
    private func reportDiskSpace(of directories: [String]) async throws {
        let disks = directories.compactMap { DiskSpace(at: $0) }.filter { $0.totalBytes > 0 }
        guard let free = disks.map({ Int(100 * Double($0.freeBytes) / Double($0.totalBytes)) }).min() else { return }
        freeDiskPercent = free < (freeDiskPercent == nil ? 10 : 12) ? free : nil
        try await cluster.store.update(cluster.own.id, in: Tables.lowDiskSpace, to: freeDiskPercent)
    }
}
