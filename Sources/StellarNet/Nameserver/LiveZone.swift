package import StellarCore
import Synchronization

/// The zone that a nameserver serves while others change it.
package final class LiveZone: Sendable {
    private let zone: Mutex<Zone>

    package init(_ zone: sending Zone = Zone()) {
        self.zone = Mutex(zone)
    }

    /// Changes the zone. Queries wait meanwhile, so it must be fast.
    package func change<Result: Sendable>(_ body: (inout Zone) -> Result) -> Result { zone.withLock { body(&$0) } }

    /// Another one after each change.
    var version: Int { zone.withLock { $0.version } }

    /// Reads the zone in place: a copy would cost the next change all of it.
    func read<Result: Sendable>(_ body: (borrowing Zone) -> Result) -> Result { zone.withLock { body($0) } }
}

/// What the nameserver reads for a query. All of it must be fast.
package struct NameserverSources: Sendable {
    package var zone: LiveZone
    /// The app of this node's container with an address.
    package var app: @Sendable (IPv4Address) -> String?
    /// How the host itself resolves names.
    package var host: @Sendable () -> HostResolution

    package init(
        zone: LiveZone,
        app: @escaping @Sendable (IPv4Address) -> String?,
        host: @escaping @Sendable () -> HostResolution
    ) {
        (self.zone, self.app, self.host) = (zone, app, host)
    }
}
