package import Logging
import StellarCore
package import StellarPlanning
import StellarStore
package import StellarSystem
import Synchronization

/// A snapshot of the desired state of all apps, decoded from this node's copy of the store.
package struct AppCache: Sendable {
    /// The apps that exist, by name.
    package private(set) var apps: [String: DesiredApp] = [:]
    /// The version of each app, including deleted apps.
    package private(set) var versions: [String: AppVersion] = [:]
    /// When this node received each app's latest command, in seconds since 1970. Apps loaded at startup have no entry.
    package private(set) var arrivals: [String: Int64] = [:]
    /// The decoding error of each app whose records cannot be read. Such an app keeps its last readable state in ``apps``.
    package private(set) var undecodable: [String: String] = [:]

    /// Updates the cached state of the app `name` by merging `records`. `arrival` is the time at which the records were
    /// received, in seconds since 1970, or nil during startup.
    ///
    /// - Parameter records: nil if the store has nothing for the app.
    /// - Returns: whether the app changed.
    @discardableResult
    mutating func update(_ name: String, from records: AppRecords?, arrival: Int64?) -> Bool {
        let version = records?.version
        guard version != versions[name] else { return false }
        if version?.command != versions[name]?.command { arrivals[name] = version == nil ? nil : arrival }
        versions[name] = version
        do {
            apps[name] = try records?.merged()
            undecodable[name] = nil
        } catch {
            undecodable[name] = "\(error)"
        }
        return true
    }

    /// Takes an app from another cache, without decoding it again. Returns whether the app changed.
    fileprivate mutating func copy(_ name: String, from other: AppCache) -> Bool {
        guard versions[name] != other.versions[name] else { return false }
        versions[name] = other.versions[name]
        apps[name] = other.apps[name]
        undecodable[name] = other.undecodable[name]
        return true
    }
}

/// Keeps an ``AppCache`` in step with the store, and publishes the names of the apps that change.
package final class LiveAppCache: Sendable {
    package let store: any StoreBackend
    let state = Mutex(AppCache())
    private let receivedState = Mutex(AppCache())
    private let feeds: [TableFeed]
    private let readers = FeedReaders<AppFeed.Backlog>()
    private let clock: HostClock
    private let logger: Logger

    package init(store: any StoreBackend, clock: HostClock = .system, logger: Logger) {
        self.store = store
        self.clock = clock
        self.logger = logger
        let store = store.received
        feeds = [
            store.changes(in: Tables.apps), store.changes(in: Tables.rollouts), store.changes(in: Tables.placements),
            store.changes(in: Tables.confirmed), store.changes(in: Tables.volumeClaims),
            store.changes(in: Tables.overrides),
        ]
    }

    package var current: AppCache { state.withLock { $0 } }

    /// The apps to route traffic to. It is ahead of ``current`` while the disk cannot be written; see ``StoreBackend/received``.
    package var received: AppCache { receivedState.withLock { $0 } }

    /// The names of the apps that change from now on, in ``current`` or in ``received``.
    package func changes() -> AppFeed { AppFeed(reader: readers.reader(AppFeed.Backlog())) }

    /// Reads all apps when the daemon starts.
    package func load() {
        for name in store.keys(in: Tables.apps) { update(name, arrival: nil) }
    }

    /// Applies changes from the store to the cache until the task is cancelled.
    package func run() async {
        await withDiscardingTaskGroup { group in
            for feed in feeds {
                group.addTask {
                    for await news in feed { for name in self.apps(changedBy: news).sorted() { self.refresh(name) } }
                }
            }
        }
    }

    /// Reloads an app from the store into the cache immediately, without waiting for the store's change feed.
    package func refresh(_ name: String) {
        if update(name, arrival: clock.unixSeconds) { readers.push(name) }
    }

    private func apps(changedBy news: StoreFeedEvent) -> Set<String> {
        switch news {
        case .entries(let entries):
            // The keys of all app tables begin with the app's name, which ends at the first slash or dot.
            Set(entries.map { String($0.key.key.prefix { $0 != "/" && $0 != "." }) })
        case .everything:
            Set(store.received.keys(in: Tables.apps)).union(current.versions.keys).union(received.versions.keys)
        }
    }

    @discardableResult
    private func update(_ name: String, arrival: Int64?) -> Bool {
        // Read the store while holding the cache's mutex, so that a slow caller cannot overwrite newer records with older
        // ones.
        let (hasChanged, error) = state.withLock { saved -> (Bool, String?) in
            let isBehind = store.hasUnsavedEntries
            let hasSavedChange = saved.update(name, from: store.records(of: name), arrival: arrival)
            let hasReceivedChange = receivedState.withLock { [saved] in
                isBehind
                    ? $0.update(name, from: store.received.records(of: name), arrival: nil) : $0.copy(name, from: saved)
            }
            return (hasSavedChange || hasReceivedChange, saved.undecodable[name])
        }
        if hasChanged, let error {
            logger.error(
                "cannot decode the record of an app; its containers are left as they are",
                metadata: ["app": "\(name)", "reason": "\(error)"]
            )
        }
        return hasChanged
    }
}

/// A stream of the names of apps whose desired state changed. Repeated changes to an app between two reads are reported
/// once.
package struct AppFeed: AsyncSequence, Sendable {
    let reader: FeedReader<Backlog>

    package func makeAsyncIterator() -> Iterator { Iterator(reader: reader) }

    /// Iterates over sets of changed app names until the task is cancelled.
    package struct Iterator: AsyncIteratorProtocol {
        let reader: FeedReader<Backlog>

        package mutating func next() async -> Set<String>? { await reader.next() }
    }

    struct Backlog: FeedBacklog {
        private var names: Set<String> = []

        mutating func add(_ name: String) { names.insert(name) }

        mutating func take() -> Set<String>? {
            defer { names = [] }
            return names.isEmpty ? nil : names
        }
    }
}
