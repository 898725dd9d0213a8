import StellarCore
import StellarNet

/// Decides where each service address leads, and what happens to connections while a service has no running replica.
///
/// They wait for ``holdLimit``, which bridges a first start and the replacement of a service's only replica. After that, and
/// while a service is stopped, they are refused.
struct ServiceAddressPlan {
    static let holdLimit = Duration.seconds(30)
    /// How much longer connections wait if all replicas are starting. Most servers open their port within this time.
    static let startLimit = Duration.seconds(5)

    struct Entry {
        var address: IPv4Address
        var targets: [IPv4Address]
        /// Whether the service should have no replicas.
        var isStopped: Bool
        /// Whether all of the targets still wait for their health check to pass.
        var isStarting = false
    }

    /// The time at which each service without a running replica starts to refuse connections.
    private var deadlines: [String: ContinuousClock.Instant] = [:]
    /// The time at which each service whose replicas are all starting gets connections anyway.
    private var openings: [String: ContinuousClock.Instant] = [:]

    /// - Parameter services: The services, keyed by `app.service`.
    /// - Returns: The forwards in the order of their addresses, and when to call this again if nothing changes.
    mutating func update(
        _ services: [String: Entry],
        now: ContinuousClock.Instant
    ) -> (forwards: [ServiceForward], next: ContinuousClock.Instant?) {
        var waiting: [String: ContinuousClock.Instant] = [:]
        for (name, service) in services where service.targets.isEmpty && !service.isStopped {
            waiting[name] = deadlines[name] ?? now + Self.holdLimit
        }
        deadlines = waiting
        let earlier = exchange(&openings, with: [:])
        for (name, service) in services where service.isStarting && !service.targets.isEmpty {
            openings[name] = earlier[name] ?? now + Self.startLimit
            waiting[name] = openings[name]
        }
        let forwards = services.map { name, service in
            let isHeld = waiting[name].map { now < $0 } ?? false
            return ServiceForward(
                address: service.address,
                targets: isHeld ? [] : service.targets.sorted(),
                refuses: service.targets.isEmpty && !isHeld
            )
        }
        return (forwards.sorted { $0.address < $1.address }, waiting.values.filter { now < $0 }.min())
    }
}
