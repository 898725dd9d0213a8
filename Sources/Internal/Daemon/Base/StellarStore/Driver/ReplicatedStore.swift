package import Logging
package import StellarSystem
import Synchronization

/// One node's replica of the store: a ``StoreMachine``, which makes all decisions, backed by SQLite.
///
/// The machine's state always matches the disk. All changes, local or remote, go through one queue. Queued changes are
/// written in a single transaction and applied to the machine once they are on disk. Many writers therefore share one
/// flush, and no write is acknowledged or forwarded until it can survive a power loss. The exceptions are lazy writes,
/// and their copies under ``StoreConfiguration/lazyPrefixes``.
///
/// The store accepts writes as soon as it is open. Until ``run()`` starts, writers commit on their own tasks. After
/// ``run()`` is cancelled, the store rejects writes. ``synchronize(gossip:peers:trust:)`` connects it to other nodes;
/// without that call it works standalone.
package final class ReplicatedStore: Sendable {
    struct State {
        var machine: StoreMachine
        var random: RandomSource
        var phase = Phase.open
        var queue: [StoreJob] = []
        /// Whether a task is committing the queue.
        var isCommitting = false
        /// Live nodes except this one.
        var alive: Set<String> = []
        /// The transport to other nodes; nil if the store is standalone.
        var peers: (any StoreTransport)?
        /// The error of the last transaction, if it failed.
        var problem: String?
        var unsaved = UnsavedEntries()
        /// The error of the last outgoing exchange, if it failed.
        var exchangeError: String?
        /// The number of open incoming exchanges per remote host.
        var incomingExchanges: [String: Int] = [:]
        /// The deadline of ``timer``.
        var timerDeadline: MonotonicTime?
        /// The alarms of tasks that are waiting for an acknowledgement, keyed by a unique number.
        var reportAlarms: [Int: Alarm] = [:]
        var reportAlarmNumber = 0
    }

    /// Determines which task commits the queue.
    enum Phase {
        /// Writers commit on their own tasks.
        case open
        /// ``run()`` commits.
        case running
        /// The store has stopped and commits nothing.
        case stopped
    }

    package let node: String
    package let database: Database
    let logger: Logger
    let clock: HostClock
    private let opened: ContinuousClock.Instant
    let state: Mutex<State>
    let readers = FeedReaders<StoreFeed.Backlog>()
    /// The readers of ``receivedChanges(in:)``.
    let receivedReaders = FeedReaders<StoreFeed.Backlog>()
    /// Wakes ``run()`` to commit.
    let commits: Alarm
    /// Wakes ``run()`` at the machine's deadline.
    let timer: Alarm
    /// Outgoing messages. If the network is slow, the oldest are dropped, and other nodes detect the gap later.
    let outgoing: AsyncStream<StoreEffect>
    let send: AsyncStream<StoreEffect>.Continuation
    /// The exchanges that the machine requests, one at a time.
    let exchanges: AsyncStream<StoreEffect>
    let exchange: AsyncStream<StoreEffect>.Continuation

    private static let maximumOutgoing = 1024

    private init(
        node: String,
        database: Database,
        machine: StoreMachine,
        clock: HostClock,
        random: RandomSource,
        logger: Logger
    ) {
        self.node = node
        self.database = database
        (self.clock, opened) = (clock, clock.now)
        self.logger = logger
        (commits, timer) = (Alarm(clock: clock), Alarm(clock: clock))
        state = Mutex(State(machine: machine, random: random))
        (outgoing, send) = AsyncStream.makeStream(bufferingPolicy: .bufferingNewest(Self.maximumOutgoing))
        (exchanges, exchange) = AsyncStream.makeStream()
    }

    /// Opens the store on a database.
    package static func open(
        _ database: Database,
        node: String,
        configuration: StoreConfiguration = StoreConfiguration(),
        clock: HostClock = .system,
        random: RandomSource = .system,
        logger: Logger
    ) async throws -> ReplicatedStore {
        let (image, undecodable) = try await database.read { try StoreImage.read($0) }
        for reason in undecodable {
            logger.error("some stored data is damaged or in an unknown format", metadata: ["reason": "\(reason)"])
        }
        var random = random
        let machine = StoreMachine(
            name: node,
            image: image,
            configuration: configuration,
            now: StoreTime(clock),
            using: &random
        )
        return ReplicatedStore(
            node: node,
            database: database,
            machine: machine,
            clock: clock,
            random: random,
            logger: logger
        )
    }

    // MARK: Reads

    /// A counter that increases with every change. While it stays the same, all reads return the same results.
    package var revision: Int { state.withLock { $0.machine.contents.revision } }

    /// Returns a key's entry, which may be a tombstone.
    package func entry(_ bucket: String, _ key: String) -> StoreEntry? {
        state.withLock { $0.machine.entry(StoreKey(bucket, key)) }
    }

    /// Returns a key's entry, or nil if the key is missing or deleted.
    package func value(_ bucket: String, _ key: String) -> StoreEntry? {
        state.withLock { $0.machine.value(StoreKey(bucket, key)) }
    }

    /// Returns the live entries whose keys start with `prefix`, sorted by key.
    package func entries(_ bucket: String, prefix: String = "") -> [StoreEntry] {
        state.withLock { $0.machine.entries(bucket, prefix: prefix) }
    }

    /// All entries including tombstones, sorted by key.
    package var everything: [StoreEntry] { state.withLock { $0.machine.everything } }

    /// Returns a consistent summary of the store's state.
    package func snapshot() -> (vector: VersionVector, entries: Int, quarantined: [StoreQuarantined]) {
        state.withLock { state in
            let machine = state.machine
            return (machine.vector, machine.count - machine.tombstoneCount, machine.quarantined)
        }
    }

    /// Returns a feed of all future changes to a bucket, from any node.
    package func changes(in bucket: String) -> StoreFeed { StoreFeed(reader: readers.reader(.init(bucket: bucket))) }

    /// Whether this node has synced with another node since it started, and knows another node's clock. Earlier writes
    /// could be stamped by a wrong local clock, which would skew the stamps of all nodes.
    package var hasExchanged: Bool {
        let knowsClock = !clockOffsets.isEmpty || clock.now - opened > Self.clockLimit
        return knowsClock && state.withLock { $0.machine.isSynced }
    }

    /// Whether this store has ever received another node's writes. It stays true after restarts, and after that node is gone.
    package var hasJoined: Bool { state.withLock { $0.machine.vector.all.contains { $0.origin != node } } }

    /// How long to wait for another node's clock. Nodes normally report it within a second.
    private static let clockLimit = Duration.seconds(5)

    /// Whether this node has synced with another node since it started, or no other node is alive.
    package var hasSynced: Bool { state.withLock { $0.machine.isSynced || $0.alive.isEmpty } }

    /// Returns, for each node, the stamp up to which it has acknowledged this node's writes.
    package func seen() -> [String: StoreStamp] { state.withLock { $0.machine.watermarks } }

    /// Returns the stamp up to which this node has stored the writes of `origin`.
    package func stamp(of origin: String) -> StoreStamp { state.withLock { $0.machine.vector[origin] } }

    /// The reason why writes are failing, or nil if the store is writable.
    package var problem: String? { state.withLock { $0.problem } }

    /// A warning that exchanges keep failing, so this node's records may be out of date; nil if they work.
    package var exchangeProblem: String? {
        state.withLock { state in
            guard !state.alive.isEmpty, state.machine.failedExchangesInARow >= Self.worryingFailures else { return nil }
            let reason = state.exchangeError.map { ": \($0)" } ?? ""
            return "cannot sync the store with other nodes, so this node's records may be out of date\(reason)"
        }
    }

    /// The number of consecutive failures to report, about half a minute of retries
    /// (``StoreConfiguration/longestRetry``).
    private static let worryingFailures = 5

    /// How far each node's wall clock is ahead of this node's, for the nodes that have reported it.
    package var clockOffsets: [String: Duration] {
        state.withLock { $0.machine.clockOffsets(now: StoreTime(clock)) }
    }

    /// How far the latest stamp is ahead of all wall clocks.
    package var stampLead: Duration { state.withLock { $0.machine.stampLead(now: StoreTime(clock)) } }

    /// The stamp of this node's last write.
    package var ownStamp: StoreStamp { state.withLock { $0.machine.ownStamp } }

    // MARK: Writes

    /// Writes changes atomically. `alongside` can write to this node's local tables in the same transaction.
    ///
    /// - Throws: ``StoreError``, `StorageError`, or the error of `alongside`. In each case nothing is written.
    @discardableResult
    package func write(
        _ changes: [StoreChange],
        durability: Database.Durability = .durable,
        alongside: (@Sendable (Connection) throws -> Void)? = nil
    ) async throws -> [StoreEntry] {
        try await submit(.write(changes), durability: durability, alongside: alongside)
    }

    /// Applies entries from another node, ignoring those that are older than the local ones.
    package func take(_ entries: [StoreEntry]) async throws {
        try await submit(.take(entries))
    }

    /// Rewrites quarantined entries with new stamps. Entries that are no longer quarantined are skipped.
    package func accept(_ entries: [StoreEntry]) async throws -> [StoreEntry] { try await submit(.accept(entries)) }

    /// Removes entries from quarantine.
    package func drop(_ entries: [StoreEntry]) async throws { try await submit(.drop(entries)) }

    /// The members that are down or have left. Tombstones are kept until they return.
    package var absentMembers: [String] { state.withLock { $0.machine.absentMembers } }

    /// Stops waiting for a node that is gone for good.
    package func forget(_ name: String) {
        update { state in
            state.alive.remove(name)
            state.machine.forget(name)
        }
    }
}
