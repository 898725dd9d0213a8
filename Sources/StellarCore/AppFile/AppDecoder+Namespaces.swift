// The rules for services that share namespaces with their node or with another service.
extension AppDecoder {
    /// Reports the fields that cannot be combined with a shared namespace.
    mutating func checkNamespaces(_ service: Service, _ fields: DocumentReader.Fields) {

        if service.userNamespace == .auto, service.pidNamespace == .host || service.ipcNamespace == .host {
            report("userns", of: fields, "conflicts with \"host\" in \"pid\" or \"ipc\"; remove one of the two")
        }
        if service.ipcNamespace == .host, service.sysctls.keys.contains(where: { !$0.hasPrefix("net.") }) {
            report(
                "sysctls",
                of: fields,
                "conflicts with \"ipc\": \"host\"; set kernel.* and fs.* parameters on the node"
            )
        }
        guard let owner = service.networkOwner else { return }
        let move = "move it to \(owner)"
        let problems: [(field: String, isSet: Bool, remedy: String)] = [
            ("ports", !service.ports.isEmpty, move),
            ("endpoints", !service.endpoints.isEmpty, move),
            ("aliases", !service.aliases.isEmpty, move),
            ("hostname", service.hostname != nil, move),
            ("extra_hosts", !service.extraHosts.isEmpty, move),
            ("dns", !service.dnsServers.isEmpty, move),
            ("dns_search", !service.dnsSearchDomains.isEmpty, move),
            ("health_check", service.healthCheck?.probe.needsNetwork == true, "use a \"command\" check"),
            ("userns", service.userNamespace == .auto, "remove it"),
            ("mode", service.isGlobal, "remove it"),
            ("update", service.update.order == .startFirst, "two replicas cannot share a port, so remove \"order\""),
        ]
        for problem in problems where problem.isSet {
            report(problem.field, of: fields, "conflicts with using the network of \(owner); \(problem.remedy)")
        }
    }

    /// Makes each sidecar depend on the owner of its network, and ensures that the owner never has two replicas.
    mutating func linkSidecars(_ services: inout [(service: Service, place: DocumentReader.Place)]) {
        for (index, (sidecar, place)) in services.enumerated() {
            guard let name = sidecar.networkOwner else { continue }
            services[index].service.dependsOn[name] = sidecar.dependsOn[name] ?? .started
            // The check of the dependencies reports a missing owner.
            guard let owner = services.firstIndex(where: { $0.service.name == name }) else { continue }
            if let problem = services[owner].service.obstacle(toSharingNetworkWith: sidecar) {
                let message = "cannot use the network of \(name), which \(problem)"
                reader.report(place.path + ".network", at: place.node.offset, message)
            }
            services[owner].service.update.order = .stopFirst
        }
    }
}

extension Service {
    fileprivate func obstacle(toSharingNetworkWith sidecar: Service) -> String? {
        if networkMode != .cluster { return "has no network of its own; give both services the same \"network\"" }
        if job != nil { return "is a job; name a service that keeps running" }
        if replicas > 1 || isGlobal { return "has several replicas; run one, or connect by service name instead" }
        if userNamespace == .auto { return "has a user namespace; remove its \"userns\"" }
        if update.order == .startFirst { return "runs twice during an update; remove its update \"order\"" }
        if let node, sidecar.node ?? node != node { return "runs on \(node); give both services the same \"node\"" }
        return nil
    }
}
