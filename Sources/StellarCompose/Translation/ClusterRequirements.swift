import StellarCore

// The needs of a project that only a cluster can check. They are shown when no cluster is asked.
extension ProjectTranslator {
    mutating func requireVolumesAndImages() {
        let external = (root["volumes"]?.entries ?? []).filter {
            $0["external"]?.flag == true && volumeSources[Name.suggestion(for: $0.key)] == $0.key
        }
        if let first = external.first {
            let volumes = external.map { "\(names.app).\(Name.suggestion(for: $0.key))" }
            diagnostics.require(
                first,
                "external volumes must exist before a deploy. " + DeployProblems.advice(forVolumes: volumes)
            )
        }
        let built = Set(services.filter { $0["build"] != nil }.map { $0["image"]?.text })
        let local = services.filter { $0["pull_policy"]?.text == "never" && !built.contains($0["image"]?.text) }
        if let policy = local.first?["pull_policy"] {
            let advice = DeployProblems.advice(forImages: local.compactMap { $0["image"]?.text }, of: names.app)
            diagnostics.require(policy, "with never, the cluster must already have the images. \(advice)")
        }
    }
}

extension ServiceTranslator {
    /// Added to a host port that Stellar uses, so that 9000 becomes 19000.
    private static let portShift = 10_000

    /// Notes a published port that Stellar may be using itself.
    ///
    /// - Parameter address: the `ADDRESS:` of the port's short form.
    /// - Parameter target: the `PORT[/PROTOCOL]` in the container.
    mutating func requireFreePort(_ port: ComposeValue, address: String, target: String) {
        let bounds = (port["published"]?.text ?? "").split(separator: "-").compactMap { Int($0) }
        guard let first = bounds.first, let last = target.contains("-") ? bounds.last : first, first <= last else {
            return
        }
        let isUDP = target.hasSuffix("/udp")
        if !isUDP, [80, 443].contains(first) {
            diagnostics.require(
                service,
                "can publish ports 80 and 443 only while no app uses Stellar's proxy. For a website, use x-ports: [HOST:PORT/https]"
            )
        }
        guard
            let (number, listener) = ClusterListener.defaultPorts(isUDP: isUDP).first(where: {
                (first...last).contains($0.number)
            })
        else { return }
        let taken = Set(project.services.flatMap { $0["ports"]?.items ?? [] }.map { $0["published"]?.text })
        let free = (number + Self.portShift...Int(UInt16.max)).first { !taken.contains("\($0)") }
        var fix: [OverrideEdit] = []
        if let free, first == last, port["mode"] == nil {
            fix = port.removal + service.adding("\(address)\(free):\(target)", to: "ports")
        }
        let advice = ClusterListener.advice(forPortHeldBy: listener.rawValue)
        let message: String = "\(listener.rawValue) has port \(number) by default; \(advice)"
        diagnostics.require(port, message, fix: fix, listener: listener)
    }
}
