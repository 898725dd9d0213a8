/// The lifecycle state of a replica.
public enum ReplicaState: String, Sendable, Codable {
    /// It waits for a node, a volume or another service.
    case waiting
    /// Its node is downloading the image.
    case pulling
    /// Its container is being created.
    case creating
    /// Its process is starting, or is not ready yet.
    case starting
    /// Its process is running.
    case running
    /// Its process exited, and will be started again.
    case restarting
    /// It has finished, or is a job between two runs.
    case stopped
    /// It could not start, or exited with an error.
    case failed
    /// Its container is being stopped and removed.
    case deleting
    /// Its container is gone.
    case removed
}

/// Which version of its service a replica runs during a rolling update. A rollback does not swap the two.
public enum ReplicaVersion: String, Sendable, Codable {
    /// The version from before the update.
    case old
    /// The version that is being deployed.
    case new
}

/// The progress of pulling an image or one of its layers.
public enum PullState: String, Sendable, Codable {
    /// The image's tag is being looked up.
    case resolving
    /// The image's digest is known.
    case resolved
    /// The layer is queued for download.
    case waiting
    /// The layer is being downloaded.
    case downloading
    /// The host already has the layer.
    case exists
    /// The layer is downloaded, but not yet unpacked.
    case downloaded
    /// The layer is being unpacked.
    case unpacking
    /// The layer or image is ready.
    case done
}

/// The status of a node, as seen by another node.
public enum NodeStatus: String, Sendable, Codable {
    /// It responds.
    case alive
    /// It missed a probe, but can still refute that.
    case suspect
    /// Gossip has declared it down.
    case dead
    /// It left the cluster or shut down.
    case left
    /// It did not respond to a call.
    case unreachable
    /// It is not a gossip member.
    case unknown
}

/// Why a replica in the state `stopped` is not running.
public enum RestingState: String, Sendable, Codable {
    /// It is a job that waits for its next scheduled run.
    case scheduled
    /// It is a job that has never run, and has no run scheduled.
    case idle
    /// It has finished.
    case completed
}

/// The state of a whole app.
public enum AppState: String, Sendable, Codable {
    /// Every replica is running and passes its health check, or has finished its work.
    case healthy
    /// A replica is starting, has failed, or is on a node that does not respond.
    case unready
    /// A rolling update or a rollback is in progress.
    case updating
    /// The app has no replicas.
    case stopped
}

/// A step of a volume's copy or move.
public enum VolumeStep: String, Sendable {
    /// The new node pulls the images of the replicas.
    case pulling
    /// The data is copied while the replicas run.
    case copying
    /// The replicas stop.
    case stopping
    /// The last changes are sent.
    case finishing
    /// The new node has all of the data.
    case copied
    /// The replicas start on the new node.
    case starting
}
