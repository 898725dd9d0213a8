import StellarCore
import Synchronization

/// A thread-safe zone that can be updated while a nameserver serves it.
package final class LiveZone: Sendable {
    private let zone: Mutex<Zone>
    /// This node's containers.
    private let clients = Mutex<[IPv4Address: ZoneClient]>([:])
    private let resolvers = Mutex<[IPv4Address: ClientResolution]>([:])
    private let updates = Atomic(0)
    private let log = Mutex(ZoneLogWriter())

    package init(_ zone: sending Zone = Zone()) {
        self.zone = Mutex(zone)
    }

    /// Changes the zone, and appends the change to the log if there is one.
    package func apply(_ change: ZoneChange) {
        log.withLock { log in
            if log.record(change) { update(with: [change]) }
        }
    }

    /// Writes the zone to the log file at `path`, and appends all later changes. Does nothing if the file is up to date.
    package func keepLog(at path: String) throws {
        try log.withLock { try $0.open(path) }
    }

    /// - Parameter isComplete: Whether the changes replace the zone's contents.
    func update(with changes: [ZoneChange], isComplete: Bool = false) {
        for case .clients(let new) in changes { clients.withLock { $0 = new } }
        resolvers.withLock { resolvers in
            if isComplete { resolvers = [:] }
            for case .resolvers(let new) in changes { resolvers = new }
        }
        zone.withLock { zone in
            if isComplete { zone = Zone() }
            updates.add(1, ordering: .sequentiallyConsistent)
            for change in changes {
                switch change {
                case .records(let records, let source): zone.set(records, of: source)
                case .services(let names, let app): zone.setServices(names, of: app)
                case .subnets(let subnets): zone.subnets = subnets
                case .networks(let services, let app): zone.names.set(services, of: app)
                case .clients, .resolvers: break
                }
            }
        }
    }

    /// The container on this node that has `address`.
    func client(at address: IPv4Address) -> ZoneClient? { clients.withLock { $0[address] } }

    /// The DNS settings of the container that has `address`; nil if it uses the host's.
    func resolution(of address: IPv4Address?) -> ClientResolution? {
        address.flatMap { address in resolvers.withLock { $0[address] } }
    }

    /// A counter that increases with every change.
    var version: Int { updates.load(ordering: .sequentiallyConsistent) }

    /// Reads the zone in place. A copy would force the next change to duplicate the whole zone.
    func read<Result: Sendable>(_ body: (borrowing Zone) -> Result) -> Result { zone.withLock { body($0) } }
}

/// The data sources that the nameserver reads for each query. All of them must be fast.
package struct NameserverSources: Sendable {
    package var zone: LiveZone
    /// Updates ``zone`` before a query is answered, if another process owns the zone.
    package var log: ZoneLogReader?
    /// Returns the host's resolver settings.
    package var host: @Sendable () -> HostResolution

    package init(zone: LiveZone, log: ZoneLogReader? = nil, host: @escaping @Sendable () -> HostResolution) {
        self.zone = zone
        self.log = log
        self.host = host
    }
}
