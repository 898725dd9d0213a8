package import Logging
package import StellarAPI
import StellarCore
package import StellarHost
package import StellarPeers
package import StellarProxy
package import StellarState
import StellarStore
import StellarSystem

/// Takes snapshots of the cluster, and runs this node's monitoring tasks.
package actor ClusterMonitor {
    /// How often the disk is measured and the certificate files are read.
    private static let slowInterval = Duration.seconds(60)
    /// These two limits keep a node's record of certificate errors to about 10 KB.
    private static let maximumCertificateErrors = 20
    private static let maximumErrorBytes = 500

    package nonisolated let meter: NodeMeter
    package nonisolated let receivers: AlertReceivers
    private let cluster: ClusterOperations
    private let cache: LiveAppCache
    private let proxy: NodeProxy
    private let events: EventLog
    private let domainRisks: DomainRisks
    private var nodeEvents = NodeEvents()
    private var certificates: (periods: [String: ClosedRange<Int64>], validUntil: ContinuousClock.Instant)?
    /// Set only while this node is running out of disk space.
    private var freeDiskPercent: Int?

    package init(
        cluster: ClusterOperations,
        cache: LiveAppCache,
        proxy: NodeProxy,
        meter: NodeMeter,
        events: EventLog,
        transport: any AlertTransport
    ) {
        self.cluster = cluster
        self.cache = cache
        self.proxy = proxy
        self.meter = meter
        self.events = events
        domainRisks = DomainRisks(cache: cache, urls: URLCheck(proxy: proxy, cluster: cluster))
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

    /// What the failure of each node, or of all nodes, would cost.
    package nonisolated func risks() async -> [MonitorRisk] {
        let snapshot = await snapshot()
        return await snapshot.risks + domainRisks.current() + [snapshot.totalLossRisk]
    }

    private nonisolated func watchNodes(logger: Logger) async {
        events.add(.nodeUp, of: CallLog.subject, "node \(cluster.own.id) started", fields: ["node": cluster.own.id])
        let controller = Controller(failure: "cannot record node events", clock: cluster.clock, logger: logger)
        await controller.run(on: [cluster.gossip.changes()]) { await self.recordNodeEvents() }
    }

    private func recordNodeEvents() async {
        let members = await cluster.nodes()
        let isReporter = AlertSender.isSender(among: members, store: cluster.store)
        for (type, node, text) in nodeEvents.update(members, isReporter: isReporter) {
            events.add(type, of: CallLog.subject, text, fields: ["node": node])
        }
    }

    private nonisolated func watchProxy(logger: Logger) async {
        let controller = Controller(failure: "cannot report a proxy crash", clock: cluster.clock, logger: logger)
        let node = cluster.own.id
        await proxy.onCrash { [events] reason in
            events.add(
                .proxyCrashed,
                of: CallLog.subject,
                "the proxy on \(node) crashed: \(reason)",
                fields: ["reason": reason]
            )
            controller.wake()
        }
        await controller.run { try await self.reportProxyCrash() }
    }

    private func reportProxyCrash() async throws {
        guard let time = await proxy.lastCrash else { return }
        try await cluster.store.update(cluster.own.id, in: Tables.proxyCrashes, to: Int(time))
    }

    private nonisolated func watchCertificates(logger: Logger) async {
        let controller = Controller(
            failure: "cannot report certificate errors",
            interval: Self.slowInterval,
            clock: cluster.clock,
            logger: logger
        )
        await controller.run(waitsFirst: true) { try await self.reportCertificateErrors() }
    }

    /// Publishes this node's failed orders, because another node may send the alerts.
    private func reportCertificateErrors() async throws {
        let hosts = await proxy.routes.publicHosts
        let missing = await proxy.listCertificates().filter { $0.file == nil && hosts.contains($0.host) }
        let earlier = cluster.store.get(cluster.own.id, from: Tables.certificateErrors) ?? [:]
        var errors: [String: String] = [:]
        for certificate in missing where errors.count < Self.maximumCertificateErrors {
            // Only the end of Caddy's log is read, so an error can disappear from it while the problem remains.
            guard let reason = certificate.problem ?? earlier[certificate.host] else { continue }
            errors[certificate.host] = String(decoding: reason.utf8.prefix(Self.maximumErrorBytes), as: UTF8.self)
        }
        guard errors != earlier else { return }
        try await cluster.store.update(cluster.own.id, in: Tables.certificateErrors, to: errors.isEmpty ? nil : errors)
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
    package nonisolated func run(watching directories: [String], images: ImageKeeper, logger: Logger) async {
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
            group.addTask { await self.watchNodes(logger: logger) }
            group.addTask { await self.watchProxy(logger: logger) }
            group.addTask { await self.watchCertificates(logger: logger) }
            group.addTask { try? await self.meter.run(logger: logger) }
            group.addTask { await self.domainRisks.run() }
            group.addTask {
                await disk.run(waitsFirst: true) {
                    try await self.reportDiskSpace(of: directories, short: images.shortDisk)
                }
            }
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

    /// Publishes the free disk space while it is low enough for an alert. A node with enough space writes nothing.
    ///
    /// - Parameter short: A disk that may be too full for the next deploy. It is reported at any percentage.
    private func reportDiskSpace(of directories: [String], short: DiskRoom?) async throws {
        guard let free = directories.compactMap({ DiskRoom(at: $0)?.freePercent }).min() else { return }
        freeDiskPercent = free < DiskRoom.alertPercent(isFiring: freeDiskPercent != nil) ? free : short?.freePercent
        try await cluster.store.update(cluster.own.id, in: Tables.lowDiskSpace, to: freeDiskPercent)
    }
}
