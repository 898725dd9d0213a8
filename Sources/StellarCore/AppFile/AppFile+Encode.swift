// Converts the model to a JSON document, omitting default values. This is the inverse of AppDecoder.
extension AppFile {
    /// Returns the app as an app file document.
    package static func node(of app: App) -> JSONNode {
        node(of: app, services: app.services.map(node(of:)))
    }

    static func node(of app: App, services: [JSONNode], inactive: [String] = []) -> JSONNode {
        var members = ObjectBuilder()
        members.add("name", .string(app.name))
        members.add("labels", strings: app.labels.list)
        members.add("services", .array(services))
        members.add("inactive_services", strings: inactive)
        members.add("secrets", object: node(of: app.secrets))
        return members.node
    }

    /// Returns the service as it appears in an app file.
    package static func node(of service: Service) -> JSONNode {
        node(of: service, fields: ServiceField.all)
    }

    /// Returns an object with only the given fields of a service.
    static func node(of service: Service, fields: [ServiceField]) -> JSONNode {
        let service = service.withoutDerivedValues
        var members = ObjectBuilder()
        for field in fields {
            if let value = field.encode(service) { members.add(field.name, value) }
        }
        return members.node
    }

    static func node(of capabilities: Capabilities) -> JSONNode {
        var members = ObjectBuilder()
        members.add("add", strings: capabilities.add)
        members.add("drop", strings: capabilities.drop)
        return members.node
    }

    static func node(of limits: [ProcessLimit]) -> JSONNode {
        var members = ObjectBuilder()
        for limit in limits {
            var pair = ObjectBuilder()
            pair.add("soft", value(of: limit.soft))
            pair.add("hard", value(of: limit.hard))
            members.add(limit.name, pair.node.value)
        }
        return members.node
    }

    private static func value(of limit: UInt64) -> JSONNode.Value {
        limit == ProcessLimit.unlimited ? .string("unlimited") : .number("\(limit)")
    }

    static func node(of process: Service.Process) -> JSONNode {
        var members = ObjectBuilder()
        if let uid = process.uid { members.add("uid", .number("\(uid)")) }
        if let gid = process.gid { members.add("gid", .number("\(gid)")) }
        if let user = process.user { members.add("user", .string(user)) }
        members.add("args", strings: process.args)
        members.add("entrypoint", strings: process.entrypoint)
        members.add("command", strings: process.command)
        members.add("env", strings: process.env)
        if let workdir = process.workdir { members.add("workdir", .string(workdir)) }
        return members.node
    }

    static func node(of mount: Mount) -> JSONNode {
        var members = ObjectBuilder()
        members.add("type", .string(mount.type))
        if !mount.source.isEmpty { members.add("source", .string(mount.source)) }
        members.add("destination", .string(mount.destination))
        members.add("options", strings: mount.options)
        if mount.createsSource { members.add("create", .bool(true)) }
        return members.node
    }

    static func node(of volume: Volume) -> JSONNode {
        var members = ObjectBuilder()
        members.add("name", .string(volume.name))
        members.add("destination", .string(volume.destination))
        if volume.readOnly { members.add("read_only", .bool(true)) }
        if !volume.subpath.isEmpty { members.add("subpath", .string(volume.subpath)) }
        if !volume.source.isEmpty { members.add("source", .string(volume.source)) }
        if !volume.seed.isEmpty { members.add("seed", .string(volume.seed)) }
        if volume.isExternal { members.add("external", .bool(true)) }
        if !volume.copiesImage { members.add("nocopy", .bool(true)) }
        if let scope = volume.scope { members.add("scope", .string(scope.rawValue)) }
        return members.node
    }

    static func node(of policy: StandbyPolicy) -> JSONNode {
        var members = ObjectBuilder()
        members.add("copies", .number("\(policy.copies)"))
        members.add("every", duration: policy.every)
        if let wait = policy.startAloneAfter { members.add("start_alone_after", duration: wait) }
        return members.node
    }

    static func node(of endpoint: Endpoint) -> JSONNode {
        var members = ObjectBuilder()
        members.add("service", .string(endpoint.service))
        members.add("protocol", .string(endpoint.protocol.rawValue))
        if let host = endpoint.host { members.add("host", .string(host)) }
        members.add("port", .number("\(endpoint.port)"))
        guard let http = endpoint.http else { return members.node }
        var config = ObjectBuilder()
        if !http.path.isEmpty { config.add("path", .string(http.path)) }
        if http.stripsPath { config.add("strip_path", .bool(true)) }
        config.add("tls", http.tls ? value(of: http.certificate) : .bool(false))
        if http.policy != .random { config.add("policy", .string(http.policy.rawValue)) }
        if http.upstream != .http { config.add("upstream", .string(http.upstream.rawValue)) }
        if http.skipsVerification { config.add("insecure_skip_verify", .bool(true)) }
        if let value = http.timeouts { config.add("timeouts", duration: value) }
        if let value = http.proxyTryDuration { config.add("proxy_try_duration", duration: value) }
        if let value = http.proxyFailTimeout { config.add("proxy_fail_timeout", duration: value) }
        if !http.limits.isEmpty { config.add("limits", .string(http.limits)) }
        config.add("proxy_upstream_headers", map: http.proxyUpstreamHeaders)
        config.add("headers", map: http.headers)
        config.add("allow", strings: http.allowedNetworks)
        config.add("basic_auth", map: http.users)
        if let gate = http.forwardAuth { config.add("forward_auth", value(of: gate)) }
        if let origin = http.redirect { config.add("redirect", .string(origin)) }
        if let page = http.maintenancePage { config.add("maintenance_page", .string(page)) }
        if http.compresses { config.add("compress", .bool(true)) }
        config.add("caddy", strings: http.directives)
        members.add("config", config.node.value)
        return members.node
    }

    private static func value(of gate: Endpoint.HTTP.ForwardAuth) -> JSONNode.Value {
        var members = ObjectBuilder()
        members.add("service", .string(gate.service))
        members.add("port", .number("\(gate.port)"))
        members.add("path", .string(gate.path))
        members.add("copy_headers", strings: gate.copiedHeaders)
        return members.node.value
    }

    private static func value(of certificate: Endpoint.HTTP.Certificate) -> JSONNode.Value {
        switch certificate {
        case .automatic: return .bool(true)
        case .internalCA: return .string("internal")
        case .files(let certificate, let key):
            var files = ObjectBuilder()
            files.add("certificate", .string(certificate))
            files.add("key", .string(key))
            return files.node.value
        }
    }

    static func node(of port: PublishedPort) -> JSONNode {
        guard let mode = port.mode else { return JSONNode(.string(port.description)) }
        var members = ObjectBuilder()
        members.add("port", .string(port.description))
        members.add("mode", .string(mode.rawValue))
        return members.node
    }

    static func node(of preference: PlacementPreference) -> JSONNode {
        var members = ObjectBuilder()
        members.add("node_ids", strings: preference.nodeIDs)
        members.add("labels", map: preference.labels.dictionary)
        members.add("spread", strings: preference.spread)
        if let most = preference.maxReplicasPerNode { members.add("max_replicas_per_node", .number("\(most)")) }
        return members.node
    }

    static func node(of policy: RestartPolicy) -> JSONNode {
        if policy == .never { return JSONNode(.bool(false)) }
        if policy == RestartPolicy(condition: policy.condition) { return JSONNode(.string(policy.condition.rawValue)) }
        var members = ObjectBuilder()
        members.add("condition", .string(policy.condition.rawValue))
        if let retries = policy.maxRetries { members.add("max_retries", .number("\(retries)")) }
        members.add("delay", duration: policy.delay)
        members.add("max_delay", duration: policy.maxDelay)
        return members.node
    }

    static func node(of policy: UpdatePolicy) -> JSONNode {
        let plain = UpdatePolicy()
        var members = ObjectBuilder()
        if policy.maxParallel != plain.maxParallel { members.add("max_parallel", .number("\(policy.maxParallel)")) }
        if let order = policy.order { members.add("order", .string(order.rawValue)) }
        if let time = policy.minHealthyTime { members.add("min_healthy_time", duration: time) }
        if policy.progressDeadline != plain.progressDeadline {
            members.add("progress_deadline", duration: policy.progressDeadline)
        }
        if let action = policy.onFailure { members.add("on_failure", .string(action.rawValue)) }
        return members.node
    }

    static func node(of limits: LogLimits) -> JSONNode {
        var members = ObjectBuilder()
        if limits.maxSize != LogLimits().maxSize { members.add("max_size", .number("\(limits.maxSize)")) }
        if limits.maxFiles != LogLimits().maxFiles { members.add("max_files", .number("\(limits.maxFiles)")) }
        return members.node
    }

    static func node(of resources: Resources) -> JSONNode {
        var members = ObjectBuilder()
        if let millis = resources.cpuMillis { members.add("cpu", .string("\(millis)m")) }
        if let memory = resources.memory { members.add("memory", .number("\(memory)")) }
        if let pids = resources.pids { members.add("pids", .number("\(pids)")) }
        if let score = resources.outOfMemoryScore { members.add("oom_score_adj", .number("\(score)")) }
        return members.node
    }

    static func node(of check: HealthCheck) -> JSONNode {
        var members = ObjectBuilder()
        switch check.probe {
        case .exec(let command):
            members.add("type", .string("exec"))
            members.add("command", .array(command.map { JSONNode(.string($0)) }))
        case .tcp(let port):
            members.add("type", .string("tcp"))
            members.add("port", .number("\(port)"))
        case .http(let request):
            members.add("type", .string("http"))
            members.add("port", .number("\(request.port)"))
            members.add("path", .string(request.path))
            members.add("headers", map: request.headers)
            if request.status != HealthCheck.Request.defaultStatus {
                members.add("status", .string("\(request.status.lowerBound)-\(request.status.upperBound)"))
            }
            if !request.body.isEmpty { members.add("body", .string(request.body)) }
        case .grpc(let port, let service):
            members.add("type", .string("grpc"))
            members.add("port", .number("\(port)"))
            if !service.isEmpty { members.add("service", .string(service)) }
        case .none:
            members.add("type", .string("none"))
            return members.node
        }
        members.add("interval", duration: check.interval)
        members.add("timeout", duration: check.timeout)
        if check.startPeriod != .zero { members.add("start_period", duration: check.startPeriod) }
        if check.startInterval != HealthCheck.defaultStartInterval {
            members.add("start_interval", duration: check.startInterval)
        }
        members.add("retries", .number("\(check.retries)"))
        return members.node
    }
}

/// Builds a JSON object, omitting empty lists and objects.
package struct ObjectBuilder {
    private var members: [JSONNode.Member] = []

    package init() {}

    package var node: JSONNode { JSONNode(.object(members)) }

    package mutating func add(_ name: String, _ value: JSONNode.Value) {
        members.append(JSONNode.Member(name, JSONNode(value)))
    }

    package mutating func add(_ name: String, duration: Duration) {
        add(name, .string(GoDuration.format(duration)))
    }

    package mutating func add(_ name: String, strings: [String]) {
        add(name, list: strings.map { JSONNode(.string($0)) })
    }

    package mutating func add(_ name: String, list: [JSONNode]) {
        if !list.isEmpty { add(name, .array(list)) }
    }

    /// Adds a dictionary, sorted by key.
    package mutating func add(_ name: String, map: [String: String]) {
        add(name, object: JSONNode(.map(map)))
    }

    package mutating func add(_ name: String, object: JSONNode) {
        if object.value != .object([]) { add(name, object.value) }
    }
}

extension JSONNode.Value {
    static func strings(_ strings: [String]) -> Self { .array(strings.map { JSONNode(.string($0)) }) }

    /// An object of strings, sorted by key.
    static func map(_ map: [String: String]) -> Self {
        .object(map.sorted { $0.key < $1.key }.map { JSONNode.Member($0.key, JSONNode(.string($0.value))) })
    }
}
