import StellarCore

/// A setting that a restore may have to remove from a service.
struct DroppedSetting: Sendable {
    var name: String
    var remove: @Sendable (inout Service) -> Void

    static let schedule = Self(name: "schedule") { service in
        guard service.job?.schedule != nil else { return }
        service.job?.schedule = nil
        service.job?.timeZone = nil
        service.job?.isManual = true
    }
    static let hostNames = Self(name: "host names") { $0.endpoints.removeAll { $0.protocol == .http } }
    static let ports = Self(name: "published ports") { $0.ports = [] }

    /// - Parameter site: the site that the service stays at; nil if it has none.
    static func constraints(keeping site: String?) -> Self {
        Self(name: "placement constraints") { service in
            service.node = nil
            if site != nil, service.placementPreference == nil { service.placementPreference = PlacementPreference() }
            service.placementPreference?.nodeIDs = []
            service.placementPreference?.labels = site.map { [Site.nodeLabel: $0] } ?? [:]
        }
    }

    /// The settings that can keep a service from fitting on fewer nodes, least important first.
    static func limits(at site: String?) -> [Self] {
        [
            Self(name: "limit of replicas per node") { $0.placementPreference?.maxReplicasPerNode = nil },
            constraints(keeping: site),
            Self(name: "memory reservation") { $0.reservations.memory = nil },
            Self(name: "additional replicas") { $0.replicas = min($0.replicas, 1) },
            ports,
        ]
    }

    /// The settings with which a copy could take the original's traffic or change its data.
    static let shared = [
        hostNames, ports, schedule,
        Self(name: "writable host paths") { service in
            let paths = service.writableFolders
            service.mounts.removeAll { paths.contains($0.source) && !$0.isReadOnly }
        },
        Self(name: "API access") { $0.api = nil },
        Self(name: "host network") { if $0.networkMode == .host { $0.networkMode = .cluster } },
        Self(name: "connections to other apps") { service in
            var networks: [ServiceNetwork] = []
            for var network in service.joinedNetworks where !networks.contains(where: { $0.name == network.name }) {
                network.isExternal = false
                networks.append(network)
            }
            service.networks = networks
        },
    ]
}
