public import FoundationEssentials

/// A containerd container and its task.
public struct ContainerInfo: Sendable, Hashable {
    /// The container's process.
    public struct Task: Sendable, Hashable {
        /// The state of the process.
        public enum Status: Sendable, Hashable {
            /// The process has been created but not started.
            case created
            /// The process is running.
            case running
            /// The process has exited and has not been deleted yet.
            case stopped
            /// The process is paused or pausing.
            case paused
            /// The shim does not respond, or reports a status that is not known here.
            case unknown
        }

        /// Process id in the node's pid namespace; 0 when the process has exited.
        public var pid: UInt32
        /// The state of the process.
        public var status: Status
        /// The exit status, or nil unless ``status`` is ``Status/stopped``.
        public var exit: ExitStatus?

        package init(pid: UInt32, status: Status, exit: ExitStatus? = nil) {
            self.pid = pid
            self.status = status
            self.exit = exit
        }
    }

    /// A typed document stored with the container (`google.protobuf.Any`).
    package struct Document: Sendable, Hashable {
        /// The type's URL, as it is on the wire.
        package var typeURL: String
        /// The encoded document.
        package var value: [UInt8]

        package init(typeURL: String, value: [UInt8]) {
            self.typeURL = typeURL
            self.value = value
        }
    }

    /// The container's ID, which is unique in its namespace.
    public var id: String
    /// The container's image reference.
    public var image: String
    /// The container's labels.
    public var labels: [String: String]
    /// The OCI runtime specification: type URL ``specificationTypeURL``, JSON.
    package var specification: Document
    /// The snapshotter of the root file system.
    public var snapshotter: String
    /// The key of the container's snapshot.
    package var snapshotKey: String
    /// The containerd runtime, `io.containerd.runc.v2`.
    public var runtime: String
    /// Documents that clients store with it.
    package var extensions: [String: Document]
    /// The container's creation time.
    public var created: Date
    /// The container's task, if it has one. A stopped task stays until it is deleted.
    public var task: Task?

    /// The type of ``specification``.
    package static let specificationTypeURL = "types.containerd.io/opencontainers/runtime-spec/1/Spec"

    package init(
        id: String,
        image: String,
        labels: [String: String],
        specification: Document,
        snapshotter: String,
        snapshotKey: String,
        runtime: String,
        extensions: [String: Document],
        created: Date,
        task: Task?
    ) {
        self.id = id
        self.image = image
        self.labels = labels
        self.specification = specification
        self.snapshotter = snapshotter
        self.snapshotKey = snapshotKey
        self.runtime = runtime
        self.extensions = extensions
        self.created = created
        self.task = task
    }
}
