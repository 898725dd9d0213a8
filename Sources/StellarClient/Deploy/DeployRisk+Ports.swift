import StellarCore

extension DeployRisk {
    /// The published ports of `new` that lead around the proxy's protection of their container port, and did not in `old`.
    static func portsAroundProxy(of new: App, since old: App?) -> [DeployRisk] {
        new.newBypasses(since: old).map { service, bypass in
            let message: String =
                "port \(bypass.number) of \(service) would bypass the \(bypass.protection) of \(bypass.url). "
                + "The proxy does not need that port: remove it, or write 127.0.0.1:\(bypass.number):\(bypass.containerPort)"
            return DeployRisk(kind: .unguardedPort, subject: "\(new.name).\(service)", message: message)
        }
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
