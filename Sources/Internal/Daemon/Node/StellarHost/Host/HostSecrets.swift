import StellarCore
package import StellarPlanning
package import StellarRuntime
package import StellarState
package import StellarSystem

/// Copies the secret versions that a container uses from the store into the container.
package struct HostSecrets: Sendable {
    /// How long a container start waits for a secret, which can arrive after the revision that uses it.
    private static let arrivalTimeout = Duration.seconds(5)

    package let containers: ContainerSecrets
    package let store: any StoreBackend
    package let clock: HostClock

    package init(containers: ContainerSecrets, store: any StoreBackend, clock: HostClock) {
        self.containers = containers
        self.store = store
        self.clock = clock
    }

    /// - Throws: a `SlotFailure` that shows the replica as waiting, if this node does not have a value.
    package func prepare(_ slot: Slot) async throws {
        let deadline = clock.now + Self.arrivalTimeout
        var values: [String: [UInt8]] = [:]
        for name in slot.service.secretNames.sorted() {
            let version = slot.service.secretVersions[name] ?? ""
            while true {
                values[name] = store.secret(name, version: version, of: slot.id.app)?.bytes
                if values[name] != nil { break }
                guard clock.now < deadline else { throw Self.waiting(slot.id, for: name) }
                try await clock.sleep(for: .milliseconds(50))
            }
        }
        try await containers.write(values, for: slot.service, container: slot.id.description)
    }

    private static func waiting(_ id: ContainerID, for name: String) -> SlotFailure {
        let reason =
            "waiting for secret \(name), which was deleted or has not reached this node; "
            + "to set it again: \(Remedy("secrets", "set", "\(id.app).\(name)"))"
        var failure = SlotFailure(id: id, code: .failedPrecondition, reason: reason)
        failure.isWaiting = true
        return failure
    }
}
