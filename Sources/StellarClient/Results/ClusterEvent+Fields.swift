public import StellarCore

// Each member is nil unless the event's type has that field.
extension ClusterEvent {
    /// The command that an app has received.
    public var command: String? { fields["command"] }
    /// The user who sent a command or made a call.
    public var user: String? { fields["user"] }
    /// The API method of a call.
    public var method: String? { fields["method"] }
    /// The name that a call was about.
    public var target: String? { fields["name"] }
    /// Why a rollout, a replica, its health check or the proxy has failed or is waiting.
    public var reason: String? { fields["reason"] }

    /// The new state of a replica.
    public var replicaState: ReplicaState? { type == .replicaState ? word("state") : nil }
    /// The new health of a replica.
    public var health: Health? { word("health") }
    /// The node that a replica is leaving.
    public var previousNode: String? { fields["from"] }
    /// The node that a replica is going to.
    public var nextNode: String? { fields["to"] }

    /// The number of a job's run.
    public var run: Int? { fields["run"].flatMap { Int($0) } }
    /// What has started a run.
    public var trigger: JobTrigger? { word("trigger") }
    /// How a run has ended.
    public var runState: JobRunSummary.State? { type == .jobFinished ? word("state") : nil }

    /// The full name of the volume that the event is about.
    public var volume: String? { fields["volume"] }
    /// The node that has started, failed, left or joined. Any ``node`` may have recorded that.
    public var affectedNode: String? { fields["node"] }

    private func word<Word: RawRepresentable<String>>(_ field: String) -> Word? {
        fields[field].flatMap { Word(rawValue: $0) }
    }
}
