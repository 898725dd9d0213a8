package import Logging
import StellarCore
package import StellarStore
package import StellarSystem
import Synchronization

/// This node's ``AppCache``: follows the store, and hands changes to its readers.
package final class LiveAppCache: Sendable {
    package let store: any StorePort
    private let book = Mutex(AppCache())
    private let audit = Mutex(BookAudit())
    private let commands: StoreFeed
    private let turns: StoreFeed
    private let readers = FeedReaders<AppFeed.Backlog>()
    private let clock: HostClock
    private let logger: Logger

    package init(store: any StorePort, clock: HostClock = .system, logger: Logger) {
        self.clock = clock
        self.store = store
        self.logger = logger
        commands = store.changes(in: StoreBucket.apps)
        turns = store.changes(in: StoreBucket.rollouts)
    }

    /// The book now.
    package var current: AppCache { book.withLock { $0 } }

    /// The names of apps that change from now on.
    package func changes() -> AppFeed { AppFeed(reader: readers.reader(AppFeed.Backlog())) }

    /// Runs `change` after each change of apps and of replicas, and `pass` at once and every `period`, until cancelled.
    package func follow(
        with directory: ServiceDirectory,
        every period: Duration,
        change: @escaping @Sendable () async -> Void,
        pass: @escaping @Sendable () async -> Void
    ) async {
        let (apps, replicas) = (changes(), directory.news())
        await withDiscardingTaskGroup { group in
            group.addTask { for await _ in apps { await change() } }
            group.addTask { for await _ in replicas { await change() } }
            group.addTask {
                while !Task.isCancelled {
                    await pass()
                    try? await self.clock.sleep(for: period)
                }
            }
        }
    }

    /// Reads what the store has at the start.
    package func load() {
        for entry in store.entries(StoreBucket.apps) {
            let record = store.record(entry)
            let outcome = book.withLock { $0.apply(record, arrival: nil) }
            log(outcome, record)
        }
    }

    /// Follows the store until cancelled.
    package func run() async {
        async let rollouts: Void = followRollouts()
        for await news in commands {
            switch news {
            case .entries(let entries): for entry in entries { apply(entry) }
            case .everything: applyEverything()
            }
        }
        await rollouts
    }

    private func followRollouts() async {
        for await news in turns {
            switch news {
            case .entries(let entries):
                for name in Set(entries.map { AppRecord.app(ofTurn: $0.key.key) }) { refresh(name) }
            case .everything: applyEverything()
            }
        }
    }

    /// Applies what a command wrote, with what its rollout has made of it.
    package func apply(_ command: StoreEntry) {
        if command.value == nil, store.entry(StoreBucket.apps, command.key.key) != command { return forget(command) }
        let (lost, record) = (lostTurn(of: command), store.record(command))
        let outcome = book.withLock { book in
            if let lost, book.versions[record.app] == lost { book.remove(record.app) }
            return book.apply(record, arrival: clock.unixSeconds)
        }
        log(outcome, record)
        if outcome != .stale { readers.push(record.app) }
    }

    /// The version in the book, if it is a turn of this command that the store has dropped after months away. The other nodes do not
    /// have that turn, so the command counts without it. A tombstone is different: a later command is on its way.
    private func lostTurn(of command: StoreEntry) -> AppVersion? {
        let name = command.key.key
        guard let known = current.versions[name], known.turn != nil, known.command == AppVersion(command).command else {
            return nil
        }
        let key = AppRecord.turnKey(name, of: known.command)
        return store.entry(key.bucket, key.key) == nil ? known : nil
    }

    /// The store removed a record. What it has of the app now counts, also if that is older: a delete of months ago, which no other
    /// node knows, gives way to their record.
    private func forget(_ removed: StoreEntry) {
        let name = removed.key.key
        guard current.versions[name]?.command == AppVersion(removed).command else { return }
        book.withLock { $0.remove(name) }
        readers.push(name)
        refresh(name)
    }

    /// Applies a record that this node has just written.
    package func apply(_ desired: DesiredApp?, writtenAs record: AppRecord) {
        let (name, version) = (record.app, record.version)
        let outcome = book.withLock { $0.apply(name, desired, version, arrival: clock.unixSeconds) }
        if outcome != .stale { readers.push(name) }
    }

    /// Applies what the store has of an app now.
    package func refresh(_ name: String) {
        if let command = store.entry(StoreBucket.apps, name) { return apply(command) }
        guard current.versions[name] != nil else { return }
        book.withLock { $0.remove(name) }
        readers.push(name)
    }

    /// Compares the book with the store, and applies what differs again.
    ///
    /// Changes are on their way for a moment, so only a difference that two calls in a row find counts: an error of ours,
    /// which is logged.
    package func check() {
        let known = current
        let stored = Set(store.entries(StoreBucket.apps).map(\.key.key))
        let differences = stored.union(known.apps.keys).filter {
            known.differs($0, from: store.record(of: $0))
        }
        for name in audit.withLock({ $0.confirmed(differences, known) }).sorted() {
            logger.error(
                "the records of an app in memory and in the store differed; the stored one is applied",
                metadata: ["app": "\(name)"]
            )
            refresh(name)
        }
    }

    /// What the last ``check()`` found, in words.
    package var problem: String? {
        let names = audit.withLock { $0.found.sorted() }
        guard !names.isEmpty else { return nil }
        return "the record of \(names.joined(separator: ", ")) in memory differed from the store and was applied again"
    }

    private func applyEverything() {
        let entries = store.entries(StoreBucket.apps)
        for entry in entries { apply(entry) }
        // Deleted apps are not among the live entries.
        for name in Set(current.apps.keys).subtracting(entries.map(\.key.key)).sorted() { refresh(name) }
    }

    private func log(_ outcome: AppCache.Outcome, _ record: AppRecord) {
        guard case .undecodable(let reason) = outcome else { return }
        logger.error(
            "cannot decode the record of an app; its containers are left as they are",
            metadata: ["app": "\(record.app)", "origin": "\(record.version.origin)", "reason": "\(reason)"]
        )
    }
}

/// Which differences of a book and its store last.
private struct BookAudit {
    /// Of the last check, each with the version that the book had.
    private var suspects: [String: AppVersion?] = [:]
    /// What the last check confirmed.
    private(set) var found: Set<String> = []

    mutating func confirmed(_ differences: Set<String>, _ book: AppCache) -> Set<String> {
        found = differences.filter { name in suspects[name].map { $0 == book.versions[name] } ?? false }
        suspects = Dictionary(uniqueKeysWithValues: differences.map { ($0, book.versions[$0]) })
        return found
    }
}

extension AppCache {
    /// Whether the book has another record of an app than the store.
    fileprivate func differs(_ name: String, from record: AppRecord?) -> Bool {
        guard let record else { return apps[name] != nil }
        guard versions[name] == record.version else { return true }
        return undecodable[name] == nil && (apps[name] == nil) != (record.value == nil)
    }
}

/// The names of apps whose record changed. A slow reader gets each name once.
package struct AppFeed: AsyncSequence, Sendable {
    package typealias Element = Set<String>

    package let reader: FeedReader<Backlog>

    package func makeAsyncIterator() -> Iterator { Iterator(reader: reader) }

    /// Ends with nil when the task is cancelled.
    package struct Iterator: AsyncIteratorProtocol {
        package let reader: FeedReader<Backlog>

        package mutating func next() async -> Set<String>? { await reader.next() }
    }

    /// At most the names of all apps.
    package struct Backlog: FeedBacklog {
        private var names: Set<String> = []

        package mutating func add(_ name: String) { names.insert(name) }

        package mutating func take() -> Set<String>? {
            defer { names = [] }
            return names.isEmpty ? nil : names
        }
    }
}
