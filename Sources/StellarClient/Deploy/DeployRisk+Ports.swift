import StellarCore

extension DeployRisk {
    /// The published ports of `new` that lead around the proxy's protection of their container port, and did not in `old`.
    static func portsAroundProxy(of new: App, since old: App?) -> [DeployRisk] {
        new.services.flatMap { service -> [DeployRisk] in
            let known: [Bypass] = old?.service(named: service.name)?.bypasses ?? []
            return service.bypasses.filter { bypass in !known.contains { $0.covers(bypass) } }.map { bypass in
                let message: String =
                    "port \(bypass.number) of \(service.name) would bypass the \(bypass.protection) of \(bypass.url). "
                    + "The proxy does not need that port: remove it, or write 127.0.0.1:\(bypass.number):\(bypass.containerPort)"
                return DeployRisk(kind: .unguardedPort, subject: "\(new.name).\(service.name)", message: message)
            }
        }
    }
}

/// A published port that reaches the same container port as a protected endpoint.
private struct Bypass {
    var place: PublishedPort.Place
    var number: Int
    var containerPort: UInt16
    var protection: String
    var url: String

    /// Whether a user who has accepted this one need not be asked about `other`.
    func covers(_ other: Bypass) -> Bool {
        number == other.number && containerPort == other.containerPort
            && (place == other.place || place == .everywhere || place == .allIPv4)
    }
}

extension Service {
    fileprivate var bypasses: [Bypass] {
        var found: [Bypass] = []
        for port in ports where port.transport == .tcp && !port.place.isLoopback {
            var seen: Set<UInt16> = []
            for endpoint in endpoints where endpoint.protocol == .http {
                let offset: Int = Int(endpoint.port) - Int(port.containerPort)
                guard (0..<port.ports.count).contains(offset), let http = endpoint.http,
                    let protection = http.protection,
                    seen.insert(endpoint.port).inserted
                else { continue }
                found.append(
                    Bypass(
                        place: port.place,
                        number: Int(port.ports.lowerBound) + offset,
                        containerPort: endpoint.port,
                        protection: protection,
                        url: (endpoint.host ?? "") + http.path
                    )
                )
            }
        }
        return found
    }
}

extension Endpoint.HTTP {
    /// Names what keeps visitors out; nil if nothing does. Published ports are mainly IPv4, so a list with all of it keeps nobody out.
    fileprivate var protection: String? {
        if !users.isEmpty { return "password" }
        if forwardAuth != nil { return "login" }
        return allowedNetworks.isEmpty || allowedNetworks.contains("0.0.0.0/0") ? nil : "allow list"
    }
}

extension PublishedPort.Place {
    fileprivate var isLoopback: Bool {
        if case .subnet(let subnet) = self { return subnet.prefixLength >= 8 && subnet.network.octets[0] == 127 }
        return self == .interface("lo")
    }
}

extension App {
    /// Whether a deploy changes an endpoint that keeps some visitors out.
    func changesProtectedEndpoints(since deployed: App) -> Bool {
        let old: [Endpoint] = deployed.services.flatMap(\.endpoints)
        return services.flatMap(\.endpoints).contains { endpoint in
            (endpoint.http?.protection != nil || endpoint.http?.directives.isEmpty == false) && !old.contains(endpoint)
        }
    }

    /// Whether a deploy may publish a port on a node for the first time, so that the cluster must be asked about firewalls.
    func mayOpenPorts(since deployed: App?) -> Bool {
        services.contains { service in
            guard service.ports.contains(where: { !$0.place.isLoopback }) else { return false }
            guard let old = deployed?.service(named: service.name) else { return true }
            return service.ports != old.ports || service.node != old.node || service.isGlobal != old.isGlobal
                || service.placementPreference != old.placementPreference
        }
    }
}
