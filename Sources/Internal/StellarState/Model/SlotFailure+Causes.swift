package import StellarCore

extension SlotFailure {
    /// Wraps an error that occurred while starting or removing a replica.
    package init(_ id: ContainerID, _ error: any Error) {
        if let failure = error as? SlotFailure {
            self = failure
        } else {
            let cause = StellarError(of: error)
            self.init(id: id, code: cause.code, reason: cause.message)
        }
    }
}
