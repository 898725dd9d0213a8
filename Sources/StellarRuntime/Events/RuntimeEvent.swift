public import FoundationEssentials

/// An event of a container or its process.
public struct RuntimeEvent: Sendable, Hashable {
    /// The kinds of events.
    public enum Kind: Sendable, Hashable {
        /// The process started. `pid` is its process ID on the host.
        case started(pid: UInt32)
        /// The process exited.
        case exited(ExitStatus)
        /// The kernel killed a process of the container because memory ran out.
        case outOfMemory
        /// The task was deleted.
        case deleted
        /// The container was deleted.
        case containerDeleted
        /// Events may have been missed, so call ``ContainerRuntime/containers(filters:)``. Sent at the start of every
        /// stream and after each interruption. ``RuntimeEvent/id`` is empty.
        case resynchronize
    }

    /// The container's ID.
    public var id: String
    /// The kind of the event.
    public var kind: Kind
    /// The time of the event, by containerd's clock.
    public var time: Date
}
