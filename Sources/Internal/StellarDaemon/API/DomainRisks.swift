import StellarAPI
import StellarCore
import StellarOrchestrator
import StellarPeers
import StellarProxy
import StellarState
import StellarSystem
import SwiftProtobuf

/// Finds the host names whose DNS records point to a single node.
actor DomainRisks {
    /// How long DNS answers are reused. An open dashboard asks every two seconds.
    private static let lifetime = Duration.seconds(60)

    private let context: OrchestratorContext
    private let urls: URLCheck
    private var domains: [String: Set<String>] = [:]
    private var lastLookup: (time: ContinuousClock.Instant, hosts: [String: String])?

    init(context: OrchestratorContext, urls: URLCheck) {
        self.context = context
        self.urls = urls
    }

    func current() async -> [MonitorRisk] {
        let owners = await urls.proxy.routes.holders
        let now = urls.cluster.clock.now
        if lastLookup.map({ now - $0.time >= Self.lifetime || $0.hosts != owners }) ?? true {
            lastLookup = (now, owners)
            domains = await urls.resolveHosts()
        }
        let nodes = await context.nodes()
        var check = RemovalCheck(of: context.node.id, among: nodes, cache: context.cache)
        return nodes.flatMap { node in
            check.node = node.id
            return check.stranded(among: domains).compactMap { host -> MonitorRisk? in
                guard let app = owners[host] else { return nil }
                return .with {
                    $0.node = node.id
                    $0.subject = app
                    $0.effect = "unreachable"
                    $0.detail = "\(host) points only to this node. Add a DNS record for another node."
                }
            }
        }
    }
}
