import StellarPlanning
import StellarSystem

/// Measures directories on demand, and remembers the results. It does nothing unless someone asks for a size.
actor SizeCache {
    struct Tree: Sendable, Hashable {
        var path: String
        /// Tells the data from earlier data at the same path.
        var claim: VolumeClaim?
    }

    private struct Measurement {
        /// nil if the measurement failed.
        var size: UInt64?
        var time: ContinuousClock.Instant
        /// How long the result is used without measuring again.
        var reuseTime: Duration
    }

    /// How long a list may wait for sizes.
    private static let waitLimit = Duration.seconds(1)
    private static let pollInterval = Duration.milliseconds(10)
    /// An older size could mislead.
    private static let lifetime = Duration.seconds(3600)
    /// A size is reused for this many times as long as it took to measure, so polling cannot keep a large volume busy.
    private static let reuseFactor = 20
    /// The shortest wait after a failure, which is unlikely to go away between two polls.
    private static let retryDelay = Duration.seconds(60)
    /// More than one, so that a huge volume does not hide the sizes of the others.
    private static let maximumWorkers = 3

    private let clock: HostClock
    private let sizeOfDirectory: @Sendable (String) async throws -> UInt64
    private var measurements: [Tree: Measurement] = [:]
    private var queue: [Tree] = []
    /// The trees that are queued or being measured.
    private var pending: Set<Tree> = []
    private var workers = 0

    init(clock: HostClock, sizeOfDirectory: @escaping @Sendable (String) async throws -> UInt64) {
        self.clock = clock
        self.sizeOfDirectory = sizeOfDirectory
    }

    /// Returns the sizes that are known after a short wait. Slower measurements continue, for the next call.
    func estimates(of trees: [String: Tree]) async -> [String: UInt64] {
        let start = clock.now
        dropExpired()
        for tree in trees.values {
            if let last = measurements[tree], start - last.time < last.reuseTime { continue }
            guard pending.insert(tree).inserted else { continue }
            queue.append(tree)
            guard workers < Self.maximumWorkers else { continue }
            workers += 1
            Task { await work() }
        }
        while !pending.isDisjoint(with: trees.values), clock.now - start < Self.waitLimit, !Task.isCancelled {
            try? await clock.sleep(for: Self.pollInterval)
        }
        return trees.compactMapValues { measurements[$0]?.size }
    }

    /// Measures the trees now, with a function that returns the size of each path.
    func measure(
        _ trees: [String: Tree],
        with body: @Sendable ([String]) async throws -> [String: UInt64]
    ) async throws -> [String: UInt64] {
        let sizes: [String: UInt64] = try await body(trees.values.map(\.path).sorted())
        dropExpired()
        // The time of each tree is unknown, so the next list measures it again, and shows this size if that is slow.
        for tree in trees.values {
            measurements[tree] = Measurement(size: sizes[tree.path], time: clock.now, reuseTime: .zero)
        }
        return trees.compactMapValues { sizes[$0.path] }
    }

    private func work() async {
        while !queue.isEmpty {
            let tree = queue.removeFirst()
            let start = clock.now
            let size: UInt64? = try? await sizeOfDirectory(tree.path)
            let reuseTime: Duration = max((clock.now - start) * Self.reuseFactor, size == nil ? Self.retryDelay : .zero)
            measurements[tree] = Measurement(size: size, time: clock.now, reuseTime: reuseTime)
            pending.remove(tree)
        }
        workers -= 1
    }

    private func dropExpired() {
        let oldest = clock.now - Self.lifetime
        measurements = measurements.filter { $0.value.time > oldest }
    }
}
