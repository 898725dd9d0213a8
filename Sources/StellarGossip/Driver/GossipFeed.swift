import DequeModule
import StellarSystem

/// A bounded event stream for a single reader.
///
/// The feed buffers up to ``limit`` elements. If the reader falls behind, the oldest elements are dropped and replaced
/// by a count, which tells the reader to fetch the full state again.
public struct GossipFeed<Element: Sendable>: AsyncSequence, Sendable {
    /// An element, or a gap in the stream.
    public enum Item: Sendable {
        /// The next element.
        case element(Element)
        /// The number of elements dropped at this point in the stream.
        case missed(Int)
    }

    /// The buffer size in elements: 1,024, which is large enough for a thousand nodes joining at once.
    public static var limit: Int { 1024 }

    let reader: FeedReader<Backlog>

    /// Creates an iterator. All iterators of a feed share its buffer, so each task needs its own feed.
    public func makeAsyncIterator() -> Iterator { Iterator(reader: reader) }

    /// Returns nil once the task is cancelled or the node has stopped.
    public struct Iterator: AsyncIteratorProtocol {
        let reader: FeedReader<Backlog>

        /// Waits for the next item.
        public mutating func next() async -> Item? { await reader.next() }
    }

    struct Backlog: FeedBacklog {
        private var elements = Deque<Element>()
        private var missed = 0

        mutating func add(_ element: Element) {
            if elements.count == GossipFeed.limit {
                elements.removeFirst()
                missed += 1
            }
            elements.append(element)
        }

        mutating func take() -> Item? {
            if missed > 0 {
                defer { missed = 0 }
                return .missed(missed)
            }
            return elements.popFirst().map { .element($0) }
        }
    }
}

/// All readers of one kind of event.
struct GossipReaders<Element: Sendable>: Sendable {
    private let readers = FeedReaders<GossipFeed<Element>.Backlog>()

    func feed() -> GossipFeed<Element> { GossipFeed(reader: readers.reader(.init())) }
    func push(_ element: Element) { readers.push(element) }
    func finish() { readers.finish() }
}
