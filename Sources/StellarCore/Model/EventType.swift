/// The type of an entry in `sctl events`. A field is left out if it is empty.
public enum EventType: String, Sendable, Codable {
    /// An app has received a command. Fields: `command`, `user`.
    case command
    /// A rolling update has finished, or another deploy has succeeded while its client waited.
    case rolloutSucceeded = "rollout_succeeded"
    /// A deploy or a rollback has failed, and is not rolled back. Field: `reason`.
    case rolloutStopped = "rollout_stopped"
    /// An app is returning to its previous version. Field: `reason`.
    case rollbackStarted = "rollback_started"
    /// An app has returned to its previous version.
    case rollbackFinished = "rollback_finished"
    /// A replica has a new state. Fields: `state`, `reason`.
    case replicaState = "replica_state"
    /// The health of a replica has changed. Fields: `health`, `reason`.
    case replicaHealth = "replica_health"
    /// A replica is going to another node. Fields: `from`, `to`.
    case replicaMoved = "replica_moved"
    /// A process was killed for lack of memory.
    case outOfMemory = "out_of_memory"
    /// A job or step has started. Fields: `run`, `trigger`.
    case jobStarted = "job_started"
    /// A job or step has finished. Fields: `run`, `state`.
    case jobFinished = "job_finished"
    /// A job or step may have to run again, because a dependency without volumes has moved.
    case jobLapsed = "job_lapsed"
    /// A node has data that a volume's primary may lack. Field: `volume`.
    case volumeDiverged = "volume_diverged"
    /// Diverged data was moved to the trash. Field: `volume`.
    case volumeTrashed = "volume_trashed"
    /// Data was deleted from the trash, because it had expired or the disk was nearly full. Field: `volume`.
    case volumePurged = "volume_purged"
    /// A promotion or reset has left writes behind.
    case volumeReplaced = "volume_replaced"
    /// A volume has kept files that differ from the project's. Field: `volume`.
    case volumeKeptFiles = "volume_kept_files"
    /// A node has started or is back. Field: `node`.
    case nodeUp = "node_up"
    /// A node has failed or left. Field: `node`.
    case nodeDown = "node_down"
    /// A node has joined. Field: `node`.
    case nodeAdmitted = "node_admitted"
    /// A node's proxy has crashed. Field: `reason`.
    case proxyCrashed = "proxy_crashed"
    /// A user has changed something other than an app. Fields: `method`, `name`, `user`.
    case call
}
