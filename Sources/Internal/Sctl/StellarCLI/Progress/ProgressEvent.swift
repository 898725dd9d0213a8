import StellarAPI
import StellarClient
import StellarCore

/// A progress update from the daemon for a deploy or an image pull.
struct ProgressEvent: Equatable, Sendable {
    /// The replica's ID or the service's name; empty if the update is about neither.
    var name = ""
    var node = ""
    var state = ""
    /// The word for a job that is not running, such as `scheduled`.
    var restingState: String?
    var version: ReplicaVersion?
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

    /// The message, if it is not about one replica or layer.
    var notes: [String] { name.isEmpty && layerStatus.isEmpty && !message.isEmpty ? [message] : [] }

    /// The event's log lines, each prefixed with the replica's name.
    var logLines: [String] { log.map { "\(name) | \($0)" } }
}

extension ProgressEvent {
    init(_ event: DeployEvent) {
        switch event {
        case .status(let status):
            name = status.replica?.description ?? status.service
            node = status.node?.singleLine ?? ""
            state = status.state.rawValue
            restingState = status.restingState?.singleLine
            version = status.version
            message = status.reason?.singleLine ?? ""
            log = status.log.map(\.singleLine)
        case .pull(let pull):
            name = pull.replica?.description ?? ""
            node = pull.node.singleLine
            state = ReplicaState.pulling.rawValue
            image = pull.image.singleLine
            layer = pull.layer?.singleLine ?? ""
            layerStatus = pull.state.rawValue
            offset = pull.completedBytes
            total = pull.totalBytes
        case .message(let text), .warning(let text): message = text.singleLine
        case .upload, .image: break
        }
    }

    init(_ progress: ImagesPullProgress) {
        layer = progress.ref.singleLine
        layerStatus = progress.status.singleLine
        offset = progress.offset
        total = progress.total
    }
}
