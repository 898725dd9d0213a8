import StellarCore
import StellarState

/// Checks that clients can reach an app, once the replicas of a deploy or rollback are ready.
struct DeployOutcome {
    /// The reason the command must fail, if any. `service` has the form `app.service`.
    private(set) var failure: (service: String, reason: String)?
    /// The services whose URLs work, each with its URL; or the app's name, if it has no URLs.
    private(set) var deployed: [String] = []
    private(set) var warnings: [String] = []
    private var app = ""

    /// The outcome of a command that deploys nothing.
    init() {}

    /// - Parameter isProxyDown: whether the app needs the proxy, but no node is running it.
    init(of desired: DesiredApp, nodes: [NodeView], isProxyDown: Bool) {
        app = desired.app.name
        let available = nodes.availableIDs
        let missing = nodes.filter { !$0.isAvailable && $0.status != .left }.map(\.id).sorted()
        if !missing.isEmpty {
            warnings.append(
                "unreachable nodes will get this version when they reconnect: \(missing.joined(separator: ", "))"
            )
        }
        for service in desired.app.services where service.job == nil && failure == nil {
            let name = "\(app).\(service.name)"
            let homes = desired.assignment.entries.filter { $0.slot.service == service.name }.map(\.node)
            guard let home = homes.min() else { continue }
            if available.isDisjoint(with: homes) {
                let standing = (nodes.first { $0.id == home } ?? .unknown(home)).standing
                failure = (
                    name,
                    "\(name) has no replica on a reachable node: \(standing). "
                        + "The deploy is saved, and the node will apply it when it reconnects. See: sctl why \(name)"
                )
            } else if isProxyDown, ProxyRoutes([desired]).routes.values.contains(where: { $0.services.contains(name) })
            {
                failure = (
                    name,
                    "\(name) is running, but its URLs do not work, because no node is running the proxy. "
                        + "They will work as soon as the proxy starts. See: sctl proxy status"
                )
            }
        }
    }

    /// Adds the results of requesting the app's URLs.
    ///
    /// - Parameter isNew: whether this is the app's first version.
    mutating func add(_ reports: [URLReport], isNew: Bool) {
        deployed = reports.isEmpty ? [app] : reports.filter { $0.failure == nil }.map(\.summary)
        for warning in reports.flatMap(\.warnings) where !warnings.contains(warning) { warnings.append(warning) }
        guard let broken = reports.first(where: { $0.failure != nil }), let reason = broken.failure else { return }
        let advice = isNew ? "" : ". The new version stays in place; to roll back: sctl rollback \(app)"
        failure = (broken.service, reason + advice)
    }
}
