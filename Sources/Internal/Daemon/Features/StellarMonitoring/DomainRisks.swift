import StellarAPI
import StellarCore
import StellarPeers
import StellarProxy
import StellarState
import StellarSystem
import SwiftProtobuf

/// Finds the host names whose DNS records point to a single node.
actor DomainRisks {
    /// How long DNS answers are reused. An open dashboard asks every two seconds.
    private static let lifetime = Duration.seconds(60)

    private let cache: LiveAppCache
    private let requests = AsyncStream.makeStream(of: Void.self, bufferingPolicy: .bufferingNewest(1))
    private let urls: URLCheck
    private var domains: [String: Set<String>] = [:]
    private var lastLookup: (time: ContinuousClock.Instant, hosts: [String: String])?

    init(cache: LiveAppCache, urls: URLCheck) {
        self.cache = cache
        self.urls = urls
    }

    /// Looks up the names when ``current()`` needs new answers, until cancelled.
    func run() async {
        for await _ in requests.stream { domains = await urls.resolveHosts() }
    }

    /// Never waits for DNS, so it uses the answers that an earlier call has asked for.
    func current() async -> [MonitorRisk] {
        let owners = await urls.proxy.routes.holders
        let now = urls.cluster.clock.now
        if lastLookup.map({ now - $0.time >= Self.lifetime || $0.hosts != owners }) ?? true {
            lastLookup = (now, owners)
            requests.continuation.yield()
        }
        let nodes = await urls.cluster.nodes()
        var check = RemovalCheck(of: urls.cluster.own.id, among: nodes, cache: cache)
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
