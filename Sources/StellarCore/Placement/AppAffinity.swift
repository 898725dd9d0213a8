/// Ranks nodes so that the services of an app that each run on one node end up on the same one.
struct AppAffinity {
    /// The nodes of the services that have one already.
    private var settled: [String: Set<String>] = [:]
    /// How many of the remaining services fit on each node together.
    private var capacity: [String: Int] = [:]
    private let preferred: String?

    init(of app: App, input: PlacementInput) {
        preferred = app.labels[Placement.dockerNodeLabel]
        var load = input.load ?? [:]
        let ties: [String: [Service]] = app.servicesSharingNodes
        for service in app.services {
            let placing = ServicePlacement(service, of: app, ties: ties, input: input, load: [:])
            // Stopped services count too, because `start` places them one at a time.
            guard placing.isOnOneNode || service.replicas == 0 else { continue }
            let current = placing.currentNodes
            if !current.isEmpty, service.hasDataOnNodes || input.nodes.contains(where: { current.contains($0.id) }) {
                settled[service.name] = current
            } else {
                let fewest = placing.candidates.map(placing.missingPaths).min()
                for node in placing.candidates where placing.missingPaths(on: node) == fewest {
                    guard placing.fits(on: node, with: load[node.id] ?? NodeLoad()) else { continue }
                    load[node.id, default: NodeLoad()].add(service)
                    capacity[node.id, default: 0] += 1
                }
            }
        }
    }

    mutating func settle(_ service: String, on nodes: [String]) {
        if !nodes.isEmpty { settled[service] = Set(nodes) }
    }

    /// The number of other services on a node.
    func companions(of service: String, on node: String) -> Int {
        settled.count { $0.key != service && $0.value.contains(node) }
    }

    /// Lower is better.
    func rank(of node: String, for service: String) -> [Int] {
        [-companions(of: service, on: node), -capacity[node, default: 0], node == preferred ? 0 : 1]
    }
}
