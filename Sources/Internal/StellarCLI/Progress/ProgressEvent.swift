import StellarAPI
import StellarCore

/// A progress update from the daemon for a deploy or an image pull.
struct ProgressEvent: Equatable, Sendable {
    /// The replica's ID or the service's name; empty if the update is about neither.
    var slot = ""
    var node = ""
    var state = ""
    /// The image that the replica is pulling.
    var image = ""
    /// The layer being pulled. For the image as a whole, this is empty in a deploy, and the image's name in a pull.
    var layer = ""
    var layerStatus = ""
    /// The number of bytes downloaded so far, out of `total`.
    var offset: Int64 = 0
    var total: Int64 = 0
    var message = ""
    var log: [String] = []

    /// The event's log lines, each prefixed with the replica's name.
    var logLines: [String] { log.map { "\(slot) | \($0)" } }
}

extension ProgressEvent {
    init(_ progress: ApplicationCreateProgress) {
        // A temporary id stands for a whole service, which is waiting for its dependencies or running a step.
        let service = ContainerID(progress.slot).flatMap { $0.isTemporary ? "\($0.app).\($0.service)" : nil }
        slot = service ?? progress.slot.singleLine
        node = service == nil ? progress.node.singleLine : ""
        state = progress.state.singleLine
        image = progress.image.singleLine
        layer = progress.layer.singleLine
        layerStatus = progress.layerStatus.singleLine
        offset = progress.offset
        total = progress.total
        message = progress.message.singleLine
        log = progress.log.map(\.singleLine)
    }

    init(_ progress: RuntimePullProgress) {
        layer = progress.ref.singleLine
        layerStatus = progress.status.singleLine
        offset = progress.offset
        total = progress.total
    }
}
