import StellarCore

/// Translates one compose service or job. ``ComposeKey/all`` says which method handles which key.
struct ServiceTranslator {
    /// Docker's defaults, where Stellar's differ.
    private static let stopGracePeriod = "10s"
    private static let healthTimeout = "30s"
    /// Docker never restarts an unhealthy container, so many files allow too little time for a slow first start.
    private static let minimumStartPeriod = Duration.seconds(120)

    let service: ComposeValue
    var project: ProjectTranslator
    /// The service in the app file.
    var output: JSONNode
    /// Whether the service runs to completion.
    let isJob: Bool
    /// The writable mounts of volumes that the file does not declare shareable.
    var exclusiveMounts: [ComposeValue] = []

    var diagnostics: Diagnostics {
        get { project.diagnostics }
        set { project.diagnostics = newValue }
    }

    init(_ service: ComposeValue, in project: ProjectTranslator) {
        self.service = service
        self.project = project
        output = JSONNode(.object([]), offset: service.offset)
        isJob =
            !service.path.hasPrefix("services.") || service["x-stellar"]?["job"] != nil
            || service["deploy"]?["mode"]?.text == "replicated-job"
            || project.references.awaited.contains(service.key)
    }

    mutating func translate() -> JSONNode {
        output.set("name", to: JSONNode(.string(project.names.service(service.key)), offset: service.offset))
        diagnostics.check(service, reads: ComposeKey.names)
        addAlias(service.key, at: service)
        // An empty value usually comes from an unset variable, and means the default.
        for entry in service.entries where !entry.isNull && entry.node.value != .string("") {
            guard let key = ComposeKey.all.first(where: { $0.names.contains(entry.key) }) else { continue }
            let remark = key.remark.replacing("`", with: "\"")
            switch key.support {
            case .translated(let translate): translate(&self, entry)
            case .ignored: diagnostics.ignore(entry)
            case .warned where entry.flag == false: diagnostics.ignore(entry)
            case .warned: diagnostics.warn(entry, "has no effect; \(remark)")
            case .refused(let harmless, _) where harmless.contains(entry.text) || entry.items.isEmpty:
                diagnostics.ignore(entry)
            case .refused(_, let isRemovable):
                diagnostics.refuse(entry, "is not supported; \(remark)", fix: isRemovable ? entry.removal : [])
            }
        }
        process()
        devices()
        linkAliases()
        networks()
        if isJob { output.set("job", to: service.with([:])) }
        if service["stop_grace_period"] == nil {
            output.set("stop_grace_period", to: service.with(Self.stopGracePeriod))
        }
        simplify()
        if let native = service["x-stellar"] { addNativeSettings(native) }
        checkUpdateOrder()
        if !isJob { lifeCycleDefaults() }
        return output
    }

    /// The fields of the app file that a Compose key sets, with that key.
    private static let composeKeys: [String: String] =
        Dictionary(
            uniqueKeysWithValues: [
                "image", "pull_policy", "runtime", "labels", "volumes", "ports", "networks", "pid", "ipc", "restart",
                "read_only",
                "privileged", "stop_grace_period", "stop_signal", "hostname", "extra_hosts", "ulimits", "sysctls",
                "shm_size",
                "logging", "init", "devices", "depends_on", "pre_start", "tty", "stdin_open", "dns", "dns_search",
                "group_add",
                "secrets", "build",
            ].map { ($0, $0) }
        ).merging([
            "name": "the service's own key", "process": "command, entrypoint, environment, user or working_dir",
            "network": "network_mode", "mounts": "volumes or tmpfs", "mode": "deploy.mode",
            "replicas": "deploy.replicas",
            "resources": "deploy.resources.limits", "reservations": "deploy.resources.reservations",
            "capabilities": "cap_add or cap_drop", "files": "configs", "no_new_privileges": "security_opt",
            "aliases": "networks.NAME.aliases", "secret_versions": "secrets", "keep_logs": "logging.driver",
            "image_check": "healthcheck",
        ]) { first, _ in first }

    /// Each setting has one spelling, so `x-stellar` takes only what Compose cannot say.
    private mutating func addNativeSettings(_ native: ComposeValue) {
        var node = native.node
        for entry in native.entries {
            guard let key = Self.composeKeys[entry.key.lowercased()] else { continue }
            diagnostics.refuse(entry, "is not for x-stellar, because Compose has a key for it; use \(key)")
            node[key: entry.key] = nil
        }
        output.merge(node)
    }

    // MARK: The process

    private mutating func process() {
        let command = service["command"].flatMap { $0.items.isEmpty ? nil : $0.asStrings }
        guard let entrypoint = service["entrypoint"], entrypoint.items.allSatisfy(\.text.isEmpty) else {
            if let entrypoint = service["entrypoint"] { output.set("process.entrypoint", to: entrypoint.asStrings) }
            if let command { output.set("process.command", to: command) }
            return
        }
        if let command { return output.set("process.args", to: command) }
        // Docker keeps the image's command only if the list has no element at all.
        guard entrypoint.items.isEmpty else {
            return diagnostics.refuse(entrypoint, "is empty, so the service also needs a \"command\"")
        }
        output.set("process.skip_entrypoint", to: entrypoint.with(.bool(true)))
    }

    mutating func pullPolicy(_ value: ComposeValue) {
        if ["daily", "weekly", "refresh"].contains(value.text) || value.text.hasPrefix("every_") {
            return output.set("pull_policy", to: value.with(PullPolicy.always.rawValue))
        }
        guard value.text != "build" else { return }
        output.set("pull_policy", to: value.text == "if_not_present" ? value.with("missing") : value.node)
    }

    mutating func platform(_ value: ComposeValue) {
        let prefixes = ["linux", "amd64", "x86_64", "arm", "aarch64"]
        guard !prefixes.contains(where: value.text.lowercased().hasPrefix) else {
            return diagnostics.warn(value, "has no effect; each node runs the image for its own CPU, without emulation")
        }
        diagnostics.refuse(value, "is not supported; Stellar runs only Linux images")
    }

    mutating func runtime(_ value: ComposeValue) {
        // `devices()` translates this one.
        if value.text == "nvidia" { return }
        if value.text == "runc" { return diagnostics.ignore(value) }
        if value.text.hasPrefix("io.containerd.") { return output.set("runtime", to: value.node) }
        diagnostics.refuse(value, "must be the name of a containerd runtime, such as io.containerd.runsc.v1")
    }

    /// Translates `pid` or `ipc`.
    mutating func namespace(_ value: ComposeValue) {
        switch value.text {
        case "host": output.set(value.key, to: value.node)
        case "private", "shareable": diagnostics.ignore(value)
        default: diagnostics.refuse(value, "\(quoted(value.text)) is not supported; use host, or remove the key")
        }
    }

    mutating func securityOptions(_ value: ComposeValue) {
        for option in value.items {
            let words = option.text.split(maxSplits: 1) { $0 == ":" || $0 == "=" }
            switch words.first {
            case "no-new-privileges": output.set("no_new_privileges", to: option.with(.bool(words.last != "false")))
            case "label" where words.last == "disable": diagnostics.ignore(value)
            case _ where words.last == "unconfined" && service["privileged"]?.flag == true: diagnostics.ignore(value)
            case "apparmor" where words.last == "unconfined":
                diagnostics.warn(
                    option,
                    "the AppArmor profile still applies, unless the service is privileged or has SYS_ADMIN"
                )
            default:
                diagnostics.refuse(
                    option,
                    "\(quoted(option.text)) is not supported; remove it, or set privileged: true",
                    fix: words.last == "unconfined" ? option.removal : []
                )
            }
        }
    }

    mutating func logging(_ value: ComposeValue) {
        diagnostics.check(value, reads: ["driver", "options"])
        if let driver = value["driver"], driver.text == "none" {
            return output.set("keep_logs", to: driver.with(.bool(false)))
        }
        if let driver = value["driver"], !["json-file", "local"].contains(driver.text) {
            return diagnostics.warn(driver, "has no effect; logs stay on the node, and \(Remedy("logs")) shows them")
        }
        for option in value["options"]?.entries ?? [] {
            switch option.key {
            case "max-size": size("logging.max_size", option)
            case "max-file": output.set("logging.max_files", to: option.asNumber)
            default: diagnostics.warn(option, "has no effect; only max-size and max-file apply")
            }
        }
    }

    // MARK: Limits

    /// Sets a field to a size. Zero and -1 mean the default.
    mutating func size(_ field: String, _ value: ComposeValue) {
        guard !["", "-1"].contains(value.text), value.bytes != 0 else { return }
        guard let bytes = value.bytes else { return diagnostics.refuse(value, "must be a size such as 512m or 2g") }
        output.set(field, to: value.with(.number("\(bytes)")))
    }

    /// Sets a field to a number. Zero and -1 mean the default.
    mutating func limit(_ field: String, _ value: ComposeValue) {
        if value.text.isEmpty || Double(value.text).map({ $0 <= 0 }) == true { return }
        output.set(field, to: value.asNumber)
    }

    mutating func ulimits(_ value: ComposeValue, at field: String = "ulimits") {
        guard value.isMapping else { return output.set(field, to: value.node) }
        for limit in value.entries {
            if limit.isMapping { diagnostics.check(limit, reads: ["soft", "hard"]) }
            let pair = limit.with(["soft": limit["soft"]?.asNumber, "hard": limit["hard"]?.asNumber])
            output.set(field, to: limit.with([limit.key: limit.isMapping ? pair : limit.asNumber]))
        }
    }

    // MARK: Life cycle

    private mutating func lifeCycleDefaults() {
        // As in Docker, an exit with status 0 is final. Unlike there, the service returns after a crash or a reboot.
        if output[key: "restart"] == nil { output.set("restart", to: service.with("on-failure")) }
        // Docker cannot run two containers with one name, and schedulers and bots rely on that. A server with published
        // ports gains more from an update without downtime.
        let isServer = output[key: "ports"] != nil || output[key: "endpoints"] != nil
        guard !isServer, output[key: "update"]?[key: "order"] == nil else { return }
        if service["container_name"]?.text.isEmpty == false {
            output.set("update.order", to: service.with(UpdatePolicy.Order.stopFirst.rawValue))
        } else if service["expose"]?.items.isEmpty == false, canRunTwice {
            // It is a server too, which other services may call without listing it in `depends_on`.
            output.set("update.order", to: service.with(UpdatePolicy.Order.startFirst.rawValue))
        }
    }

    /// Whether the service has no data, and no network or limit that rules out a second replica on its node.
    private var canRunTwice: Bool {
        ["volumes", "mounts", "network", "availability", "mode"].allSatisfy { output[key: $0] == nil }
            && !project.references.networkModes.contains { Self.isNamed(service, by: $0) }
    }

    mutating func dependencies(_ value: ComposeValue) {
        for dependency in value.entries {
            diagnostics.check(dependency, reads: ["condition", "required", "restart"])
            if dependency["restart"]?.flag == true {
                diagnostics.warn(
                    dependency,
                    "\"restart: true\" has no effect: this service keeps running when \(dependency.key) is updated. "
                        + "If it does not reconnect by itself, use \(Remedy("restart")) after the deploy"
                )
            }
            let exists = project.references.names.contains(dependency.key)
            guard exists || dependency["required"]?.flag != false else { continue }
            let condition = dependency["condition"]?.node ?? dependency.with(DependencyCondition.started.rawValue)
            output.merge(value.with(["depends_on": value.with([project.names.service(dependency.key): condition])]))
        }
    }

    mutating func healthCheck(_ value: ComposeValue) {
        guard !isJob else { return diagnostics.ignore(value, as: "healthcheck of a job") }
        diagnostics.check(
            value,
            reads: ["test", "disable", "interval", "timeout", "retries", "start_period", "start_interval"]
        )
        let words = value["test"]?.items ?? []
        if value["disable"]?.flag == true || words.first?.text == "NONE" {
            return output.set("health_check.type", to: value.with("none"))
        }
        guard let kind = words.first else { return healthTiming(value, in: "image_check", minimumStartPeriod: .zero) }
        let shell = [kind.with("/bin/sh"), kind.with("-c")]
        guard let start = ["CMD": [], "CMD-SHELL": shell][kind.text] else {
            return diagnostics.refuse(kind, "must start with CMD, CMD-SHELL or NONE")
        }
        output.set("health_check.command", to: kind.with(.array(start + words.dropFirst().map(\.asString))))
        output.set("health_check.timeout", to: value.with(Self.healthTimeout))
        output.set("health_check.start_period", to: value.with(GoDuration.format(Self.minimumStartPeriod)))
        healthTiming(value, in: "health_check", minimumStartPeriod: Self.minimumStartPeriod)
    }

    private mutating func healthTiming(_ value: ComposeValue, in field: String, minimumStartPeriod: Duration) {
        for time in value.entries where ["interval", "timeout", "start_period", "start_interval"].contains(time.key) {
            let floor = time.key == "start_period" ? minimumStartPeriod : .zero
            if time.isNull || GoDuration.parse(time.text).map({ $0 <= floor }) == true { continue }
            output.set("\(field).\(time.key)", to: time.node)
        }
        if let retries = value["retries"] { limit("\(field).retries", retries) }
    }

    /// Translates `restart`, or the `condition` and `max_attempts` of `deploy.restart_policy`.
    mutating func restart(_ value: ComposeValue, attempts: ComposeValue? = nil) {
        let words = value.text.split(separator: ":", maxSplits: 1)
        let conditions = [
            "no": "never", "none": "never", "false": "never", "always": "always", "any": "always",
            "unless-stopped": "always", "on-failure": "on-failure",
        ]
        guard let condition = conditions[String(words.first ?? "")] else {
            return diagnostics.refuse(value, "must be no, always, unless-stopped or on-failure")
        }
        var retries = attempts
        if words.count == 2 { retries = ComposeValue(node: value.with(String(words[1])), offset: value.offset) }
        guard !isJob else {
            if condition != "never" { output.set("job.retries", to: retries?.asNumber ?? value.with(.number("3"))) }
            return
        }
        output.set("restart.condition", to: value.with(condition))
        if let retries, condition != "never" { limit("restart.max_retries", retries) }
    }

    mutating func preStart(_ value: ComposeValue) {
        for step in value.items {
            diagnostics.check(
                step,
                reads: ["command", "user", "working_dir", "environment", "image", "privileged", "per_replica"]
            )
            for key in step.entries where key.key == "image" && key.text != service["image"]?.text || key.flag == true {
                diagnostics.refuse(
                    key,
                    "is not supported in a step; run the command as a service that this one depends on"
                )
            }
            let translated = step.with([
                "command": step["command"]?.asStrings, "user": step["user"]?.asString,
                "workdir": step["working_dir"]?.node,
                "env": step["environment"]?.asAssignments,
            ])
            output.append(translated, to: "pre_start")
        }
    }

    /// Accepts both drafts of the `jobs` proposal: https://github.com/compose-spec/compose-spec/issues/642.
    mutating func triggers(_ value: ComposeValue) {
        guard isJob else { return diagnostics.refuse(value, "is only for jobs; move this service to x-jobs") }
        diagnostics.check(value, reads: ["manual", "schedule"])
        let schedules = value["schedule"]?.items ?? []
        guard let schedule = schedules.first else {
            if let manual = value["manual"] { output.set("job.manual", to: manual.asBool) }
            return
        }
        if schedules.count > 1 {
            diagnostics.refuse(schedules[1], "a job has one schedule; add another job for this one")
        }
        if schedule.isMapping { diagnostics.check(schedule, reads: ["cron", "timezone"]) }
        output.set("job.schedule", to: (schedule["cron"] ?? schedule).node)
        if let zone = schedule["timezone"] { output.set("job.timezone", to: zone.node) }
    }

    // MARK: deploy

    mutating func deploy(_ value: ComposeValue) {
        diagnostics.check(
            value,
            reads: [
                "mode", "replicas", "resources", "restart_policy", "update_config", "placement", "labels",
                "endpoint_mode",
            ],
            lacks: ["rollback_config": "a rollback has no settings of its own"]
        )
        if let mode = value["endpoint_mode"], mode.text != "vip" {
            diagnostics.warn(mode, "has no effect; the name tasks.\(service.key) lists the replicas")
        }
        if let mode = value["mode"], !mode.text.hasPrefix("replicated") { output.set("mode", to: mode.node) }
        if let replicas = value["replicas"] { output.set("replicas", to: replicas.asNumber) }
        if let resources = value["resources"] { self.resources(resources) }
        if let placement = value["placement"] { self.placement(placement) }
        for label in value["labels"]?.entries ?? [] where !label.key.hasPrefix("traefik.") {
            diagnostics.ignore(label, as: "deploy.labels")
        }
        if let policy = value["restart_policy"] {
            let backoff = "the delay between restarts grows while a replica keeps failing"
            diagnostics.check(
                policy,
                reads: ["condition", "max_attempts"],
                lacks: ["delay": backoff, "window": backoff]
            )
            restart(
                policy["condition"] ?? ComposeValue(node: policy.with("any"), offset: policy.offset),
                attempts: policy["max_attempts"]
            )
        }
        guard let update = value["update_config"] else { return }
        diagnostics.check(
            update,
            reads: ["parallelism", "order", "failure_action", "monitor"],
            lacks: [
                "delay": "use \"monitor\" to slow down an update",
                "max_failure_ratio": "one failed replica fails the update",
            ]
        )
        if let count = update["parallelism"] {
            // Zero means all replicas at once.
            let all = count.with(.number("\(AppFile.maximumReplicas)"))
            output.set("update.max_parallel", to: count.text == "0" ? all : count.asNumber)
        }
        for (key, field) in [("order", "order"), ("failure_action", "on_failure"), ("monitor", "min_healthy_time")] {
            if let setting = update[key] { output.set("update.\(field)", to: setting.node) }
        }
    }

    private mutating func resources(_ value: ComposeValue) {
        diagnostics.check(value, reads: ["limits", "reservations"])
        if let limits = value["limits"] {
            diagnostics.check(limits, reads: ["cpus", "memory", "pids"])
            if let cpus = limits["cpus"] { limit("resources.cpu", cpus) }
            if let memory = limits["memory"] { size("resources.memory", memory) }
            if let pids = limits["pids"] { limit("resources.pids", pids) }
        }
        for reservation in value["reservations"]?.entries ?? [] {
            if reservation.key == "cpus" {
                limit("reservations.cpu", reservation)
            } else if reservation.key == "memory" {
                size("reservations.memory", reservation)
            } else if reservation.key != "devices" {
                diagnostics.refuse(reservation, "is not supported; list the device files in \"devices\"")
            }
        }
    }

    private mutating func placement(_ value: ComposeValue) {
        diagnostics.check(value, reads: ["constraints", "preferences", "max_replicas_per_node"])
        let label = "node.labels."
        for constraint in value["constraints"]?.items ?? [] {
            let sides = constraint.text.replacing(" ", with: "").split(separator: "==").map(String.init)
            if constraint.text.hasPrefix("node.role") {
                diagnostics.warn(
                    constraint,
                    "node.role has no effect, because all nodes are equal; use node.labels.KEY == VALUE"
                )
            } else if sides == ["node.platform.os", "linux"] {
                diagnostics.ignore(constraint, as: "node.platform.os constraints")
            } else if sides.count == 2, ["node.hostname", "node.id"].contains(sides[0]) {
                output.set("node", to: constraint.with(sides[1]))
            } else if sides.count == 2, sides[0].hasPrefix(label) {
                let pair = constraint.with([String(sides[0].trimmingPrefix(label)): constraint.with(sides[1])])
                output.set("placement_preference.labels", to: pair)
            } else {
                diagnostics.refuse(
                    constraint,
                    "is not supported; use node.hostname == NAME or node.labels.KEY == VALUE"
                )
            }
        }
        for preference in value["preferences"]?.items ?? [] {
            diagnostics.check(preference, reads: ["spread"])
            guard let spread = preference["spread"] else { continue }
            output.append(spread.with(String(spread.text.trimmingPrefix(label))), to: "placement_preference.spread")
        }
        if let most = value["max_replicas_per_node"] { limit("placement_preference.max_replicas_per_node", most) }
    }
}
