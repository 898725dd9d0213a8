import StellarState
import StellarSystem

/// Pulls each image only once, even if several replicas need it at the same time.
package final class ImagePuller: Sendable {
    private struct Key: Hashable, Sendable {
        var image: String
        var snapshotter: String
    }

    private let runtime: any RuntimeBackend
    private let lock = KeyedLock<Key>()

    package init(runtime: any RuntimeBackend) {
        self.runtime = runtime
    }

    /// Pulls an image unless it is already present and unpacked. Concurrent callers wait for the first one's pull.
    func ensure(
        _ image: String,
        snapshotter: String,
        progress: @escaping @Sendable (PullStep) -> Void
    ) async throws {
        let runtime = runtime
        if try await runtime.hasImage(image, snapshotter: snapshotter) { return }
        try await lock.withLock(Key(image: image, snapshotter: snapshotter)) {
            if try await runtime.hasImage(image, snapshotter: snapshotter) { return }
            progress(PullStep(layer: "", status: .known(.resolving), image: image))
            try await runtime.pull(image, snapshotter: snapshotter, progress: progress)
        }
    }
}
