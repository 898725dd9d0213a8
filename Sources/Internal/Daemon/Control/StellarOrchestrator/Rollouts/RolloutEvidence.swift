import StellarCore
import StellarPlanning
import StellarState

/// Interprets what the nodes and the URLs say at the end of a change.
struct RolloutEvidence {
    struct URLFailure {
        /// Stands for the whole service, because the failure is not that of one replica.
        var id: ContainerID
        var reason: String
        /// How long the URL may take to recover.
        var grace: Duration
        var rollsBack: Bool
    }

    var desired: DesiredApp
    /// The services that have new containers.
    var changed: Set<String>
    var nodes: [NodeView]
    /// The errors of the nodes that did not confirm their routes.
    var unconfirmed: [String: StellarError]
    private(set) var urls: [URLReport] = []

    private var app: String { desired.app.name }

    /// The services without a replica on a reachable node.
    private var absent: [String] {
        let available = nodes.availableIDs
        return desired.app.services.filter { $0.job == nil }.map(\.name).filter {
            desired.isAbsent($0, available: available)
        }
    }

    /// Whether no service has a replica on a reachable node. Requests would then only count as the app's errors.
    /// Unlike in `DesiredApp.isCutOff(from:)`, jobs do not count, because they answer no requests.
    var isAllAbsent: Bool { absent.count == desired.app.services.count { $0.job == nil } }

    /// The changed services that have no replica on a reachable node.
    var untested: Set<String> { changed.intersection(absent) }

    /// The unconfirmed nodes that clients may go through.
    var unrouted: [String: StellarError] {
        let isExposed = desired.services.contains { $0.replicas > 0 && $0.isExposed }
        let hosts = Set(changed.flatMap { desired.nodes(of: $0) })
        let available = nodes.availableIDs
        return unconfirmed.filter {
            available.contains($0.key) && (isExposed || $0.value.isOutage && hosts.contains($0.key))
        }
    }

    mutating func add(_ reports: [URLReport]) {
        let skipped = absent.map { "\(app).\($0)" }
        urls = reports.filter { !skipped.contains($0.service) }
    }

    private func absence(of service: String) -> String { desired.absence(of: service, among: nodes) }

    /// The error of a change that is complete once a node recovers.
    var nodeProblem: AppError? {
        if let service = untested.min() {
            let next =
                "The change is saved, and the node will apply it when it reconnects. See: \(Remedy("why", "\(app).\(service)"))"
            return AppError(outcome: .waitingForNode, "\(absence(of: service)). \(next)")
        }
        guard let (node, cause) = unrouted.min(by: { $0.key < $1.key }) else { return nil }
        let others = unrouted.count > 1 ? " and \(unrouted.count - 1) more" : ""
        return AppError(
            outcome: .waitingForNode,
            "\(app) is running, but clients cannot reach it through \(node)\(others): \(cause.message). "
                + "It needs no new deploy once that is fixed. See: \(Remedy("cluster", "health"))"
        )
    }

    var urlFailure: URLFailure? {
        let failures = urls.compactMap { report -> URLFailure? in
            guard let reason = report.failure,
                let service = desired.app.services.first(where: { "\(app).\($0.name)" == report.service })
            else { return nil }
            let rollsBack = desired.canRollBack && !report.wasFailing && service.update.onFailure != .proceed
            var grace = Duration.zero
            if case .status(let status) = report.response { grace = EndpointCheck.grace(after: status) }
            // An unchanged service may have to reconnect to one that was replaced.
            if rollsBack, !changed.contains(service.name) { grace = EndpointCheck.grace(after: nil) }
            let id = ContainerID.wholeService(service.name, of: app)
            return URLFailure(id: id, reason: reason, grace: grace, rollsBack: rollsBack)
        }
        return failures.first(where: \.rollsBack) ?? failures.first
    }

    /// The URLs and warnings of the command's result.
    var findings: [CommandProgress] {
        let missing = nodes.filter { !$0.isAvailable && $0.status != .left }.map(\.id).sorted()
        var warnings =
            missing.isEmpty
            ? [] : ["unreachable nodes will get this version when they reconnect: \(missing.joined(separator: ", "))"]
        warnings += absent.filter { !changed.contains($0) }.map(absence)
        warnings += unconfirmed.filter { unrouted[$0.key] == nil }.map {
            "\($0): its containers may not reach \(app) yet: \($1.message)"
        }.sorted()
        warnings += urls.flatMap(\.warnings)
        return urls.map { .url($0.url, service: $0.service, status: $0.status) } + warnings.map { .warning($0) }
    }
}

extension DesiredApp {
    /// How long a deploy waits for a node that it has just lost. That is enough for a daemon to restart.
    private static let restartGrace = Duration.seconds(15)

    /// Whether each of these absent services has a node whose daemon may only be restarting.
    func expectsReturn(of services: Set<String>, among views: [NodeView]) -> Bool {
        let restarting = views.filter { [.left, .dead].contains($0.status) && $0.lastSeen < Self.restartGrace }.map(
            \.id
        )
        return !services.isEmpty && services.allSatisfy { !nodes(of: $0).isDisjoint(with: restarting) }
    }

    func absence(of service: String, among views: [NodeView]) -> String {
        let home = nodes(of: service).min() ?? ""
        let standing = (views.first { $0.id == home } ?? .unknown(home)).standing
        return "\(app.name).\(service) has no replica on a reachable node: \(standing)"
    }
}
