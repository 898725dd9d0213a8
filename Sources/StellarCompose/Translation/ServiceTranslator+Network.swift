import StellarCore

// Names, ports and networks.
extension ServiceTranslator {
    /// The longest chain of `network_mode` references to follow. Real files have one or two, and a cycle must end.
    private static let maximumNetworkReferences = 4

    /// Makes `name` resolve to this service on all of its networks.
    ///
    /// - Parameter isOptional: if true, a name that belongs to another service is skipped instead of refused.
    mutating func addAlias(_ name: String, at value: ComposeValue, isOptional: Bool = false) {
        let key = name.lowercased()
        let isListed = ComposeValue(node: output, offset: 0)["aliases"]?.items.contains { $0.text.lowercased() == key }
        // A job has no address.
        guard !isJob, !name.isEmpty, key != project.names.service(service.key), isListed != true,
            networkMode != "none", !networkMode.hasPrefix("service:")
        else { return }
        if let owner = project.nameOwners[key], owner != service.key {
            if !isOptional {
                diagnostics.refuse(value, "\(quoted(name)) is also a name of \(owner); give each service its own")
            }
            return
        }
        project.nameOwners[key] = service.key
        output.append(value.with(name), to: "aliases")
    }

    mutating func hostname(_ value: ComposeValue) {
        output.set("hostname", to: value.asString)
        // Docker resolves a host name too. Several containers may have the same one.
        if value.text != "localhost" { addAlias(value.text, at: value, isOptional: true) }
    }

    /// Adds the names that other services give this one with `links: [SERVICE:ALIAS]`.
    mutating func linkAliases() {
        for link in project.references.links[service.key] ?? [] {
            addAlias(String(link.text.dropFirst(service.key.count + 1)), at: link)
        }
    }

    /// The service's entries under `networks`. Without any, it is on the project's default network.
    private var memberships: [ComposeValue] {
        let listed = service["networks"]?.entries ?? []
        guard listed.isEmpty, networkMode.isEmpty else { return listed }
        return [ComposeValue(node: service.with(.null), key: "default", path: service.path, offset: service.offset)]
    }

    /// Whether a value of `network_mode` refers to a service's container.
    static func isNamed(_ service: ComposeValue, by mode: String) -> Bool {
        mode == "service:\(service.key)" || mode == service["container_name"].map { "container:\($0.text)" }
    }

    /// The value of `network_mode`. A reference to another container is followed to the owner of the network.
    private var networkMode: String {
        var mode = service["network_mode"]?.text ?? ""
        for _ in 0..<Self.maximumNetworkReferences where mode.contains(":") {
            guard let owner = project.services.first(where: { Self.isNamed($0, by: mode) }) else { break }
            mode = owner["network_mode"]?.text ?? ""
            if mode != "host", !mode.contains(":") { return "service:\(project.names.service(owner.key))" }
        }
        return mode
    }

    mutating func networks() {
        if !networkMode.isEmpty, let network = memberships.first {
            return diagnostics.refuse(network, "cannot be combined with network_mode; remove one of the two")
        }
        // A native setting replaces the default network.
        if service["networks"] == nil, service["x-stellar"]?["networks"] ?? service["x-stellar"]?["network"] != nil {
            return
        }
        for network in memberships {
            let addresses = ["ipv4_address", "ipv6_address", "link_local_ips", "mac_address"]
            diagnostics.check(
                network,
                reads: ["aliases"] + addresses,
                lacks: ["priority", "gw_priority", "interface_name", "driver_opts"].reduce(into: [:]) {
                    $0[$1] = "a container has one interface, eth0, for all its networks"
                }
            )
            for address in addresses.compactMap({ network[$0] }) { refuse(fixed: address) }
            join(network)
        }
    }

    /// Removing an address is a fix only if no other setting relies on it.
    private mutating func refuse(fixed address: ComposeValue) {
        let text = address.text
        let user = project.services.lazy.flatMap(\.entries).first {
            $0.key != "networks" && !text.isEmpty && $0.node.text(indented: false).contains(text)
        }
        diagnostics.refuse(
            address,
            "is not supported; remove it, and reach the service by its name"
                + (user.map { ". \($0.path) uses this address" } ?? ""),
            fix: user == nil ? address.removal : []
        )
    }

    private mutating func join(_ network: ComposeValue) {
        let definition = project.root["networks"]?.entry(network.key)
        if definition == nil, network.key != "default" {
            return diagnostics.refuse(network, "is not defined; add it to the top-level \"networks\"")
        }
        let isExternal = definition?["external"].map { $0.flag != false } ?? false
        let given = (definition?["name"] ?? definition?["external"]?["name"])?.text
        let name = given ?? (isExternal ? network.key : "\(project.name)_\(network.key)")
        if ["host", "none"].contains(name) {
            return diagnostics.refuse(network, "is Docker's network \(quoted(name)); use network_mode: \(name)")
        }
        // Other projects know the network by Docker's name for it, even if the app had to be named differently.
        let isOwn = name == ServiceNetwork(name: network.key).clusterName(in: project.names.app)
        let long = network.with([
            "name": network.with(isOwn ? network.key : name),
            "external": isOwn ? nil : network.with(.bool(true)),
            "internal": definition?["internal"].flatMap { $0.flag == false ? nil : $0.asBool },
            "aliases": network["aliases"]?.asStrings,
        ])
        output.append(long.objectMembers?.count == 1 ? network.with(network.key) : long, to: "networks")
    }

    mutating func networkMode(_ value: ComposeValue) {
        switch networkMode {
        case let mode where mode == "host" || mode.hasPrefix("service:"): output.set("network", to: value.with(mode))
        case "none": output.set("network", to: value.with(.bool(false)))
        case "bridge", "default":
            output.append(
                value.with(["name": value.with("bridge"), "external": value.with(.bool(true))]),
                to: "networks"
            )
        default:
            diagnostics.refuse(
                value,
                "\(quoted(value.text)) is not supported; use host, none, bridge, or service:NAME for a service in this project"
            )
        }
    }

    mutating func ports(_ value: ComposeValue) {
        guard !["host", "none"].contains(networkMode), !value.items.isEmpty else { return diagnostics.ignore(value) }
        guard !isJob else { return diagnostics.warn(value, "are not published, because the service runs as a job") }
        if networkMode.isEmpty, memberships.allSatisfy({ project.root["networks"]?[$0.key]?["internal"]?.flag == true })
        {
            let advice = "To publish them, also join a network that is not internal"
            return diagnostics.warn(value, "are not published from an internal network, as in Docker. \(advice)")
        }
        var seen: Set<String> = []
        for port in value.items {
            diagnostics.check(
                port,
                reads: ["target", "published", "host_ip", "protocol", "mode"],
                ignores: ["name", "app_protocol"]
            )
            let transport =
                port["protocol"].map { $0.text.lowercased() == "tcp" ? "" : "/\($0.text.lowercased())" } ?? ""
            let target = (port["target"]?.text ?? "") + transport
            guard let published = port["published"]?.text, !["", "0"].contains(published) else {
                if seen.insert(target).inserted { output.append(port.with(target), to: "ports") }
                if service["x-ports"] == nil, seen.count == 1 {
                    let advice = "To publish it, add a host port, or x-ports for a website"
                    diagnostics.warn(port, "\(target) has no host port, so only other services can reach it. \(advice)")
                }
                continue
            }
            if ["80", "443"].contains(published), service["x-ports"]?.items.contains(where: \.isWebEndpoint) == true {
                diagnostics.warn(port, "port \(published) is not published, because the proxy uses it to serve x-ports")
                continue
            }
            let address = Self.addressPrefix(of: port, among: value.items)
            // For a single container port, Docker picks one host port from a range.
            let chosen = target.contains("-") ? published[...] : published.prefix { $0 != "-" }
            let text = "\(address)\(chosen):\(target)"
            guard seen.insert(text).inserted else { continue }
            requireFreePort(port, address: address, target: target)
            let mode = port["mode"]?.text ?? ""
            publish(text, mode: mode == "ingress" ? .mesh : PublishedPort.Mode(rawValue: mode), at: port)
        }
    }

    /// The `ADDRESS:` of a port's short form. It is empty for all addresses, which a file may write as `0.0.0.0` and `::`.
    private static func addressPrefix(of port: ComposeValue, among all: [ComposeValue]) -> String {
        let host = port["host_ip"]?.text ?? ""
        func addsOtherFamily(_ other: ComposeValue) -> Bool {
            ["", host == "::" ? "0.0.0.0" : "::"].contains(other["host_ip"]?.text ?? "")
                && ["published", "target", "protocol"].allSatisfy { other[$0]?.text == port[$0]?.text }
        }
        if host.isEmpty || ["0.0.0.0", "::"].contains(host) && all.contains(where: addsOtherFamily) { return "" }
        return host.contains(":") ? "[\(host)]:" : "\(host):"
    }

    /// Translates uncloud's `x-ports`: `HOST:PORT/https` for the proxy, and `[ADDRESS:]PORT:PORT[/udp][@host]` to publish.
    mutating func proxyPorts(_ value: ComposeValue) {
        for port in value.items {
            if port.isWebEndpoint {
                // The decoder's error for a malformed endpoint should quote what the user wrote.
                let lacksScheme = port.text.contains(/^[^:]+:\d+$/)
                output.append(lacksScheme ? port.with(port.text + "/https") : port.node, to: "endpoints")
            } else {
                let isOnHost = port.text.hasSuffix("@host")
                publish(String(port.text.dropLast(isOnHost ? 5 : 0)), mode: isOnHost ? .host : nil, at: port)
            }
        }
    }

    private mutating func publish(_ text: String, mode: PublishedPort.Mode?, at port: ComposeValue) {
        output.append(
            mode.map { port.with(["port": port.with(text), "mode": port.with($0.rawValue)]) } ?? port.with(text),
            to: "ports"
        )
    }
}

extension ComposeValue {
    /// Whether an item of `x-ports` is for the proxy.
    var isWebEndpoint: Bool {
        isMapping || text.hasSuffix("/http") || text.hasSuffix("/https")
            || !text.hasPrefix("[") && text.prefix { $0 != ":" && $0 != "/" }.contains(where: \.isLetter)
    }
}
