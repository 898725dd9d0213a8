import StellarAPI

/// A progress update from the daemon for a deploy or an image pull.
struct ProgressEvent: Equatable, Sendable {
    /// The replica's ID, or an empty string if the update is not about a replica.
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
        slot = progress.slot.singleLine
        node = progress.node.singleLine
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
