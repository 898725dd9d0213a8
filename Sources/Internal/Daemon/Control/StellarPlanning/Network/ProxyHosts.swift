package import StellarCore

/// Which app has each host name, and which of its endpoints the proxy serves. If two apps use the same host name, the older
/// app gets it.
package struct ProxyHosts: Sendable {
    /// An endpoint that the proxy serves.
    package struct Entry: Sendable {
        package var place: ProxyPlace
        package var endpoint: Endpoint
        package var service: Service
    }

    package struct ServedApp: Sendable {
        package var desired: DesiredApp
        /// The first entry of a place decides its settings.
        package var entries: [Entry]
    }

    /// The app that owns each host name.
    package private(set) var holders: [String: String] = [:]
    /// The apps that have an entry, oldest first.
    package private(set) var apps: [ServedApp] = []
    /// Host names that an app requested but an older app already owns.
    package private(set) var refused: [(host: String, app: String, holder: String)] = []

    package init(_ apps: some Collection<DesiredApp>) {
        for desired in apps.sorted(by: DesiredApp.isOlder) { add(desired) }
    }

    private mutating func add(_ desired: DesiredApp) {
        let app: String = desired.app.name
        var entries: [Entry] = []
        // While a service is being renamed, the route keeps its old settings.
        for service in desired.removedServices + desired.services {
            for endpoint in service.endpoints {
                guard let place = endpoint.place else { continue }
                if let holder = holders[place.host], holder != app {
                    refused.append((place.host, app, holder))
                } else {
                    entries.append(Entry(place: place, endpoint: endpoint, service: service))
                }
            }
        }
        guard !entries.isEmpty else { return }
        entries += droppedEntries(of: desired, beside: entries)
        for entry in entries { holders[entry.place.host] = app }
        apps.append(ServedApp(desired: desired, entries: entries))
    }

    /// The protected endpoints that the app has dropped, but that old replicas still have. They stay, because their requests
    /// could go to a shorter path or a wildcard among the `current` entries.
    private func droppedEntries(of desired: DesiredApp, beside current: [Entry]) -> [Entry] {
        let app: String = desired.app.name
        var places: Set<ProxyPlace> = Set(current.map(\.place))
        let hosts: Set<String> = Set(places.map(\.host))
        var dropped: [Entry] = []
        for old in desired.runningOldSpecs.flatMap(\.services) {
            for var endpoint in old.endpoints where endpoint.http?.restrictsAccess == true {
                guard let place = endpoint.place, holders[place.host] ?? app == app,
                    hosts.contains(place.host) || hosts.contains(ProxyPlace.wildcard(above: place.host)),
                    places.insert(place).inserted
                else { continue }
                let service: Service = desired.app.service(named: old.name) ?? old
                endpoint.port = service.endpoints.serving(place, stripsPath: false)?.port ?? endpoint.port
                dropped.append(Entry(place: place, endpoint: endpoint, service: service))
            }
        }
        return dropped
    }

    /// Finds a host name of `app` that another app already owns.
    ///
    /// - Parameter apps: All apps in the cluster.
    package static func holder(of app: App, among apps: some Collection<DesiredApp>) -> (host: String, app: String)? {
        let others: [DesiredApp] = apps.filter { $0.app.name != app.name }
        var holders: [String: String] = ProxyHosts(others).holders
        // Also reserve the host names of other apps' old revisions, because a rollback would make those apps use the names
        // again.
        for release in others.flatMap({ $0.releases.dropFirst() }) {
            for host in release.app.domains where holders[host] == nil { holders[host] = release.app.name }
        }
        for host in app.domains {
            if let holder = holders[host] { return (host, holder) }
        }
        return nil
    }
}
