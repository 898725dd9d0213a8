/// Decides when each layer is fetched and unpacked.
///
/// This is a pure state machine. Several layers download at a time, in order. A layer is unpacked as soon as it is
/// downloaded and the layer below it is unpacked.
package struct PullSchedule: Sendable {
    package enum Event: Sendable, Hashable {
        case downloaded(Int)
        case unpacked(Int)
    }

    package enum Action: Sendable, Hashable {
        case download(Int)
        case unpack(Int)
    }

    /// The number of concurrent downloads, the same as in containerd's own clients.
    package static let parallelDownloads = 3

    private let count: Int
    private let parallel: Int
    private var nextDownload = 0
    private var nextUnpack = 0
    private var downloading = 0
    private var isUnpacking = false
    private var downloaded: Set<Int> = []

    /// - Parameter layers: the number of layers.
    package init(layers: Int, parallel: Int = PullSchedule.parallelDownloads) {
        count = layers
        self.parallel = parallel
    }

    package var isDownloaded: Bool { downloaded.count == count }
    package var isDone: Bool { isDownloaded && nextUnpack == count && !isUnpacking }

    /// The first actions.
    package mutating func start() -> [Action] { due() }

    /// The actions that `event` makes possible.
    package mutating func handle(_ event: Event) -> [Action] {
        switch event {
        case .downloaded(let layer):
            if downloaded.insert(layer).inserted { downloading -= 1 }
        case .unpacked:
            isUnpacking = false
        }
        return due()
    }

    private mutating func due() -> [Action] {
        var actions: [Action] = []
        while downloading < parallel, nextDownload < count {
            actions.append(.download(nextDownload))
            nextDownload += 1
            downloading += 1
        }
        if !isUnpacking, nextUnpack < count, downloaded.contains(nextUnpack) {
            actions.append(.unpack(nextUnpack))
            nextUnpack += 1
            isUnpacking = true
        }
        return actions
    }
}
