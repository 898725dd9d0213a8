/// An unfinished operation on a replica, as recorded in the journal.
package enum SlotOperation: String, Sendable, Hashable {
    /// The replica's container is being created, and may be incomplete.
    case create
    /// The replica's container is being replaced, and may still be from an earlier revision of the service.
    case replace
    /// The container must be removed, and may be partly removed already.
    case delete
}
