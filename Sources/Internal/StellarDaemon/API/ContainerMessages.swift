import StellarAPI
import StellarCore
import StellarRuntime
import SwiftProtobuf

extension RuntimeContainer {
    /// Converts a container to its API message.
    init(_ info: ContainerInfo) {
        self.init()
        id = info.id
        image = Self.name(info.image)
        labels = info.labels
        spec = Google_Protobuf_Any(info.specification)
        snapshotter = info.snapshotter
        runtime = info.runtime
        extensions = info.extensions.mapValues(Google_Protobuf_Any.init)
        // The task field is always set. Its fields are empty if there is no task.
        var message = RuntimeContainer.Task()
        if let task = info.task {
            message.pid = task.pid
            message.status = "\(task.status)"
            message.exitStatus = task.exit?.code ?? 0
        }
        task = message
    }
}

extension Google_Protobuf_Any {
    fileprivate init(_ document: ContainerInfo.Document) {
        self.init()
        typeURL = document.typeURL
        value.append(contentsOf: document.value)
    }
}

extension RuntimeContainer {
    /// Returns the image name without its digest.
    static func name(_ image: String) -> String { ImageReference(image)?.unpinned.description ?? image }
}

extension RuntimeImage {
    init(_ info: ImageInfo) {
        self.init()
        id = RuntimeContainer.name(info.name)
        digest = info.digest
        size = info.size
        if let created = info.created { createdAt = Google_Protobuf_Timestamp(date: created) }
    }
}
