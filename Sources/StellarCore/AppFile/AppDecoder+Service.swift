extension AppDecoder {
    /// Hints for field names from other formats, mainly compose files.
    static let serviceHints = [
        "instances": "use \"replicas\"",
        "command": "put it in \"process\"",
        "args": "put it in \"process\"",
        "env": "put it in \"process\"",
        "environment": "put it in \"process\", as \"env\"",
        "user": "put it in \"process\"",
        "workdir": "put it in \"process\"",
        "uid": "put it in \"process\"",
        "gid": "put it in \"process\"",
        "healthcheck": "did you mean \"health_check\"?",
        "restart_policy": "use \"restart\"",
        "cpu": "put it in \"resources\"",
        "memory": "put it in \"resources\"",
        "pids": "put it in \"resources\"",
        "cpus": "use \"resources\": {\"cpu\": …}",
        "mem_limit": "use \"resources\": {\"memory\": …}",
        "entrypoint": "put it in \"process\"",
        "working_dir": "use \"process\": {\"workdir\": …}",
        "container_name": "containers are always named <app>.<service>.<replica>",
        "expose": "services on one network can reach each other on all ports; to publish a port, use \"ports\"",
        "tmpfs": "use \"mounts\" with \"type\": \"tmpfs\"",
        "schedule": "put it in \"job\"",
        "scale": "use \"replicas\"",
        "stop_timeout": "use \"stop_grace_period\"",
        "placement": "did you mean \"placement_preference\"?",
        "cap_add": "use \"capabilities\": {\"add\": […]}",
        "cap_drop": "use \"capabilities\": {\"drop\": […]}",
        "cpu_shares": "use \"resources\": {\"cpu\": …}",
        "cpuset": "use \"resources\": {\"cpu\": …}",
        "deploy": "use \"replicas\", \"mode\", \"resources\", \"restart\", \"update\" and \"placement_preference\"",
        "update_config": "use \"update\"",
        "device_cgroup_rules": "use \"devices\"",
        "domainname": "include the domain in \"hostname\"",
        "env_file": "put the variables in \"process\", as \"env\"",
        "links": "containers find each other by name: <app>.<service>.stellar",
        "mem_reservation": "use \"reservations\": {\"memory\": …}",
        "memswap_limit": "\"resources\": {\"memory\": …} includes swap",
        "network_mode": "use \"network\"",
        "oom_score_adj": "put it in \"resources\"",
        "oom_kill_disable": "use \"resources\": {\"oom_score_adj\": …}",
        "pids_limit": "use \"resources\": {\"pids\": …}",
        "platform": "each node pulls the image for its own platform",
        "profiles": "put the services into different apps",
        "configs": "use \"files\"",
        "security_opt": "use \"no_new_privileges\", \"privileged\" or \"capabilities\"",
        "userns_mode": "use \"userns\"",
    ]

    /// The maximum `stop_grace_period`. It leaves time to save state, but keeps a delete from blocking indefinitely.
    static let maximumStopGracePeriod = Duration.seconds(24 * 3600)

    mutating func service(_ node: JSONNode, _ path: String, app: String? = nil) -> Service? {
        let known = ServiceField.names
        guard let fields = reader.object(node, path, of: "a service", known: known, hints: Self.serviceHints) else {
            return nil
        }
        var service: Service = .blank
        for field in ServiceField.all { _ = field.row.decode(&self, fields, &service) }
        checkTogether(service, fields, app: app)
        return service
    }

    /// Checks the rules that involve several fields.
    private mutating func checkTogether(_ service: Service, _ fields: DocumentReader.Fields, app: String?) {
        if service.networkMode == .disabled, !service.endpoints.isEmpty {
            let message = "a service with \"network\": false cannot have endpoints; remove one of the two"
            report("endpoints", of: fields, message)
        }
        if service.networkMode == .disabled, !service.ports.isEmpty {
            report("ports", of: fields, "a service with \"network\": false cannot publish ports; remove one of the two")
        }
        if service.networkMode == .disabled, service.healthCheck?.probe.needsNetwork == true {
            let message =
                "a service with \"network\": false has no IP address to check; use a \"command\" check instead"
            report("health_check", of: fields, message)
        }
        if service.runsOnce, service.isGlobal {
            let message = "a global service has a replica on each node; remove \"availability\" or \"mode\""
            report("availability", of: fields, message)
        }
        if service.runsOnce, service.update.order == .startFirst {
            let message = "\"start_first\" does not work with \"availability\": \"once\"; remove \"order\""
            report("update", of: fields, message)
        }
        checkVolumes(of: service, fields)
        checkJob(service, fields)
        checkSecretReferences(of: service, fields)
        checkHostNetwork(service, fields)
        checkNamespaces(service, fields)
        if service.privileged, !service.capabilities.isEmpty {
            let message = "a privileged service has every capability; remove \"privileged\" or \"capabilities\""
            report("capabilities", of: fields, message)
        }
        if service.userNamespace == .auto, service.privileged || !service.devices.isEmpty {
            let message =
                "\"privileged\" and \"devices\" do not work with \"userns\": \"auto\"; remove them or \"userns\""
            report("userns", of: fields, message)
        }
        guard let app, !service.name.isEmpty else { return }
        // The name is part of the path of the app's socket, which has at most 107 bytes (unix(7)).
        let longestWithAPI = 28
        if service.api != nil, app.utf8.count > longestWithAPI {
            report("name", of: fields, "\"api\" needs an app name of at most \(longestWithAPI) characters; shorten it")
        }
        let last = ContainerID(app: app, service: service.name, replica: max(0, service.replicas - 1))
        let longest = (service.job == nil && service.preStart.isEmpty ? last : last.run(1)).description
        if longest.utf8.count > ContainerID.maximumLength {
            let message =
                "the container id \(quoted(longest)) has \(longest.utf8.count) characters; the limit is "
                + "\(ContainerID.maximumLength), because it is also the host name; shorten the name of the app or of "
                + "the service"
            report("name", of: fields, message)
        }
    }

    mutating func image(_ fields: DocumentReader.Fields, of service: String) -> String {
        guard fields.node("image") != nil else {
            // The service's name alone could hide an image of Docker Hub, such as nginx.
            if fields.node("build") != nil { return "\(ImageReference.pushedDomain(of: nil))/build/\(service):latest" }
            report("image", of: fields, "is missing; set an image such as \"docker.io/library/redis:alpine\"")
            return ""
        }
        guard let text = reader.string(fields, "image") else { return "" }
        do {
            return try ImageReference.parse(text).description
        } catch {
            report("image", of: fields, error.description)
            return ""
        }
    }

    /// Decodes a runtime's name or the path of its binary. An empty string counts as missing, as in protobuf messages.
    mutating func runtime(_ fields: DocumentReader.Fields) -> String? {
        let what = "a runtime such as \"\(Service.defaultRuntime)\""
        if let text = reader.string(fields, "runtime"), text.isAbsolutePath {
            if let problem = PathRule.problem(with: text) {
                report("runtime", of: fields, problem)
                return nil
            }
            return text
        }
        guard case .string? = fields.node("runtime")?.value else { return nil }  // reported above
        return identifier(fields, "runtime", what)
    }

    /// Decodes a containerd identifier: up to 76 letters, digits, `.`, `_` and `-`. An empty string counts as missing.
    mutating func identifier(_ fields: DocumentReader.Fields, _ field: String, _ what: String) -> String? {
        guard let text = reader.string(fields, field), !text.isEmpty else { return nil }
        guard text.utf8.count <= 76, Name.isWord(text, marks: "._-") else {
            report(field, of: fields, "invalid value \(quoted(text)): expected \(what)")
            return nil
        }
        return text
    }

    /// The id of a node; nil if it is missing or empty.
    mutating func nodeID(_ fields: DocumentReader.Fields) -> String? {
        guard let text = reader.string(fields, "node"), !text.isEmpty else { return nil }
        return check(nodeID: text, fields.path("node"), fields.offset("node")) ? text : nil
    }

    mutating func check(nodeID text: String, _ path: String, _ offset: Int) -> Bool {
        let bad =
            text.isEmpty || text.utf8.count > 253
            || text.unicodeScalars.contains { $0.properties.isWhitespace || $0.value < 0x20 }
        if bad {
            reader.report(
                path,
                at: offset,
                "invalid node name \(quoted(text)); run \(Remedy("node", "list")) to list the nodes"
            )
        }
        return !bad
    }

    /// The service's own number of replicas, or else the one in its placement preference.
    mutating func replicas(ofService service: Service, _ fields: DocumentReader.Fields) -> Int? {
        if service.isGlobal, fields.node("replicas") != nil {
            let message = "a global service has one replica on each node; remove \"replicas\" or \"mode\""
            report("replicas", of: fields, message)
        }
        if let count = replicas(fields) { return count }
        // A separate decoder, because the row of placement_preference reports the errors in that object.
        var silent = AppDecoder()
        let preference = fields.node("placement_preference").flatMap {
            silent.reader.object($0, "", of: "", known: PlacementPreference.table.names)
        }
        let count = preference.flatMap { silent.replicas($0) }
        guard !service.isGlobal else { return nil }
        if count == nil { servicesWithoutReplicas.insert(service.name) }
        return count
    }

    /// The number of replicas.
    mutating func replicas(_ fields: DocumentReader.Fields) -> Int? {
        let range = 0...UInt64(AppFile.maximumReplicas)
        return reader.integer(fields, "replicas", "a number of replicas", in: range).map { Int($0) }
    }
}
