import StellarAPI
import StellarCore
import StellarPeers
import StellarRPC

/// A response that describes several apps.
protocol AppListing {
    /// Removes everything about the apps that a limited login does not cover.
    mutating func limit(to caller: Caller)
}

extension Caller {
    var isLimited: Bool { identity?.apps.isEmpty == false }

    /// Whether the caller's role applies to an app, or to a service, replica or volume whose name starts with `APP.`.
    func covers(name: String) -> Bool { covers(Selection(app: String(name.prefix { $0 != "." }))) }

    /// The part of a response that the caller may see.
    func visiblePart<Response>(of response: Response) -> Response {
        guard var listing = response as? any AppListing, isLimited else { return response }
        listing.limit(to: self)
        guard let limited = listing as? Response else {
            preconditionFailure("a listing changed its type")  // why: a mutating method cannot do that
        }
        return limited
    }
}

extension [String] {
    /// Replaces problems or warnings with their number, because their text can quote any app.
    mutating func hideDetails() {
        if !isEmpty { self = ["\(count) not shown, because this login is limited to some apps"] }
    }
}

extension ApplicationListResponse: AppListing {
    mutating func limit(to caller: Caller) { applications.removeAll { !caller.covers(name: $0.name) } }
}

extension ReplicaUsageResponse: AppListing {
    mutating func limit(to caller: Caller) { replicas.removeAll { !caller.covers(name: $0.replica) } }
}

extension MonitorRisksResponse: AppListing {
    mutating func limit(to caller: Caller) { risks.removeAll { !caller.covers(name: $0.subject) } }
}

extension MonitorAlertsResponse: AppListing {
    mutating func limit(to caller: Caller) {
        alerts.removeAll { !caller.covers(name: $0.app) }
        receivers = []
    }
}

extension NetworkPortsResponse: AppListing {
    mutating func limit(to caller: Caller) {
        ports.removeAll { !caller.covers(name: $0.service) }
        clearPreview()
    }
}

extension ImagesListResponse: AppListing {
    mutating func limit(to caller: Caller) {
        for index in images.indices { images[index].apps.removeAll { !caller.covers(name: $0) } }
        images.removeAll { $0.apps.isEmpty && !caller.covers(name: ImageReference($0.name)?.owner ?? "") }
    }
}

extension VolumeListResponse: AppListing {
    mutating func limit(to caller: Caller) {
        let count = volumes.count + trash.count
        volumes.removeAll { !caller.covers(name: $0.id) }
        trash.removeAll { !caller.covers(name: $0.volume) }
        // Problems and warnings are text about the volumes that the request has selected.
        guard volumes.count + trash.count < count else { return }
        if volumes.isEmpty { (problems, warnings) = ([], []) }
        problems.hideDetails()
        warnings.hideDetails()
    }
}

extension ApplicationPlanResponse: AppListing {
    mutating func limit(to caller: Caller) {
        publicPorts.removeAll { !caller.covers(name: $0.name) }
        closedPorts.removeAll { !caller.covers(name: $0.name) }
    }
}

extension NameserverResolveResponse: AppListing {
    mutating func limit(to caller: Caller) {
        // The usual explanation tells another app's name from an unused one.
        if answers.isEmpty { explanation = "the app's containers get no record for this name" }
    }
}

extension HealthNodeHealth: AppListing {
    mutating func limit(to caller: Caller) {
        // A kind without a slash is one of the node's totals.
        diskUsage.removeAll { usage in
            usage.kind.split(separator: "/", maxSplits: 1).dropFirst().contains { !caller.covers(name: String($0)) }
        }
        problems.hideDetails()
        warnings.hideDetails()
    }
}

extension HealthHealthResponse: AppListing {
    mutating func limit(to caller: Caller) { health.limit(to: caller) }
}

extension ClusterHealthResponse: AppListing {
    mutating func limit(to caller: Caller) {
        for index in nodes.indices where nodes[index].hasHealth { nodes[index].health.limit(to: caller) }
        problems.hideDetails()
        warnings.hideDetails()
        backups = ""
    }
}

extension ClusterStatusResponse: AppListing {
    mutating func limit(to caller: Caller) {
        for index in nodes.indices where nodes[index].hasStore { nodes[index].store.quarantined = [] }
    }
}
