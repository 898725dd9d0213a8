import Logging
import ServiceLifecycle
import StellarAgent
import StellarCore
import StellarPeers
import StellarState
import StellarSystem

/// Publishes this node's status, and follows the status and liveness of the other nodes, until the daemon stops.
struct StatusService: ServiceLifecycle.Service {
    var reconciler: Reconciler
    var gossip: NodeGossip
    var names: RemoteNames
    var forgotten: ForgottenNodes
    var peerWatcher: PeerWatcher
    var capacity: NodeCapacity
    var clock: HostClock
    var logger: Logger

    /// How long the first status reports wait to learn another node's clock. Otherwise a new node whose clock is a year
    /// ahead would advance the timestamps of all nodes by a year.
    private static let clockLimit = Duration.seconds(5)
    /// How often to measure the free space. Nothing signals a full disk, and a check costs two system calls.
    private static let diskPeriod = Duration.seconds(2)

    func run() async throws {
        await cancelWhenGracefulShutdown {
            await withDiscardingTaskGroup { group in
                group.addTask {
                    await reconciler.store.waitForExchange(
                        within: Self.clockLimit,
                        clock: clock,
                        while: gossip.expectsOthers
                    )
                    async let capacity: Void = reconciler.keepReporting(capacity)
                    await reconciler.reportStatus()
                    await capacity
                }
                group.addTask { await names.run(clock: clock, logger: logger) }
                group.addTask { await forgotten.run(clock: clock, logger: logger) }
                group.addTask { await peerWatcher.run(logger: logger) }
                group.addTask { await watchDisk() }
            }
        }
    }

    private func watchDisk() async {
        while (try? await clock.sleep(for: Self.diskPeriod)) != nil {
            let isFull = await reconciler.runner.files.shortage() != nil
            await gossip.announce { $0.isDiskFull = isFull }
        }
    }
}
