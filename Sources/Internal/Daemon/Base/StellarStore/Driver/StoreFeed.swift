import StellarSystem

/// An async sequence of a bucket's changes that tolerates slow readers. A slow reader gets changes in batches, or
/// ``StoreFeedEvent/everything`` if its backlog overflows.
package struct StoreFeed: AsyncSequence, Sendable {
    package typealias Element = StoreFeedEvent

    /// The maximum backlog in entries. A reader that is further behind is better off rereading the whole bucket.
    package static let limit = 1024

    let reader: FeedReader<Backlog>

    package func makeAsyncIterator() -> Iterator { Iterator(reader: reader) }

    /// Ends with nil when the task is cancelled.
    package struct Iterator: AsyncIteratorProtocol {
        let reader: FeedReader<Backlog>

        package mutating func next() async -> StoreFeedEvent? { await reader.next() }
    }

    struct Backlog: FeedBacklog {
        let bucket: String
        private var entries: [StoreEntry] = []
        private var isOverflown = false

        init(bucket: String) {
            self.bucket = bucket
        }

        mutating func add(_ news: [StoreEntry]) {
            guard !isOverflown else { return }
            entries += news.lazy.filter { [bucket] in $0.key.bucket == bucket }
            if entries.count > StoreFeed.limit { (entries, isOverflown) = ([], true) }
        }

        mutating func take() -> StoreFeedEvent? {
            defer { (entries, isOverflown) = ([], false) }
            if isOverflown { return .everything }
            return entries.isEmpty ? nil : .entries(entries)
        }
    }
}

/// A change to a bucket.
package enum StoreFeedEvent: Sendable, Hashable {
    case entries([StoreEntry])
    /// The backlog overflowed, so the reader must reread the whole bucket.
    case everything
}
