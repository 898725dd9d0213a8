public import StellarCore
import Synchronization

/// DNS records that can change while a ``Nameserver`` serves them. A change applies to the next query.
///
/// Names can be in any domain. Their case and a trailing dot are ignored. All methods are thread-safe.
public final class LiveZone: Sendable {
    private let zone: Mutex<Zone>
    /// This node's containers.
    private let clients = Mutex<[IPv4Address: ZoneClient]>([:])
    private let resolvers = Mutex<[IPv4Address: ClientResolution]>([:])
    private let updates = Atomic(0)
    private let log = Mutex(ZoneLogWriter())

    /// Creates an empty zone.
    public convenience init() { self.init(Zone()) }

    package init(_ zone: sending Zone) {
        self.zone = Mutex(zone)
    }

    /// All records, sorted by name.
    public var records: [Record] { log.withLock { $0.records }.sorted { $0.name < $1.name } }

    /// Replaces all records, of every type, of each name that occurs in `records`. Other names keep their records.
    ///
    /// Clients see all of the changes at once. A name that starts with `*.` is a wildcard (RFC 4592). An SRV record is served at
    /// `_SERVICE._PROTOCOL.NAME`.
    ///
    /// - Throws: `StellarError` `invalidArgument` if a record is invalid, or if a name has a CNAME and another record (RFC 1034,
    ///   section 3.6.2). The zone is then unchanged.
    public func set(_ records: [Record]) throws(StellarError) {
        for record in records {
            do { try record.validate() } catch { throw StellarError(.invalidArgument, error.description) }
            do { _ = try ZoneRecords.owned(record) } catch { throw StellarError(.invalidArgument, error.reason) }
        }
        let groups = Dictionary(grouping: records) { Self.key($0.name) }
        for (name, group) in groups where group.count > 1 && group.contains(where: { $0.type == .cname }) {
            throw StellarError(.invalidArgument, "\(name) has a CNAME record, so it cannot have other records")
        }
        let changes = groups.map { ZoneChange.records($0.value, of: .name($0.key)) }
        log.withLock { log in update(with: changes.filter { log.record($0) }) }
    }

    /// Removes all records of a name, if it has any.
    public func remove(_ name: String) { apply(.records([], of: .name(Self.key(name)))) }

    private static func key(_ name: String) -> String { DNSName(name)?.lowercased.description ?? name }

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
                case .proxiedHosts(let hosts): zone.setProxiedHosts(hosts)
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
    var isForwarding = true

    package init(_ configuration: NameserverConfiguration, zone: LiveZone, log: ZoneLogReader? = nil) {
        let resolvers = HostResolvers(excluding: configuration.port == 53 ? configuration.address : nil)
        self.init(zone: zone, log: log) {
            switch configuration.upstreams {
            case .none: HostResolution(servers: [])
            case .host: resolvers.current()
            case .servers(let servers): HostResolution(servers: servers, domains: resolvers.current().domains)
            }
        }
        isForwarding = configuration.upstreams != .none
    }

    package init(zone: LiveZone, log: ZoneLogReader? = nil, host: @escaping @Sendable () -> HostResolution) {
        self.zone = zone
        self.log = log
        self.host = host
    }
}
