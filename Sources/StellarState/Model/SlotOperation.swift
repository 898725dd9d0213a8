/// An unfinished operation on a replica, as recorded in the journal.
package enum SlotOperation: String, Sendable, Hashable {
    /// The container may be only partly created.
    case create
    /// The container may be from an earlier revision of the service.
    case replace
    /// The container must be removed, and may be partly removed already.
    case delete
}
