extension AppDecoder {
    // MARK: Restart

    /// Decodes `restart`: a Boolean, the name of a condition, or an object.
    mutating func restart(_ fields: DocumentReader.Fields) -> RestartPolicy? {
        guard let node = fields.node("restart") else { return nil }
        switch node.value {
        case .bool(let on): return on ? .always : .never
        case .string: return condition(node, fields.path("restart")).map { RestartPolicy(condition: $0) }
        case .object:
            return object("restart", in: fields, of: "a restart policy", schema: AppSchema.restart).map {
                restartObject($0)
            }
        default:
            reader.expected(
                "true, false, \"always\", \"on-failure\", \"never\" or an object",
                node,
                fields.path("restart")
            )
            return nil
        }
    }

    private mutating func condition(_ node: JSONNode, _ path: String) -> RestartPolicy.Condition? {
        guard let text = reader.string(node, path) else { return nil }
        let words = [
            "always": RestartPolicy.Condition.always, "on-failure": .onFailure, "on_failure": .onFailure,
            "never": .never,
        ]
        if let condition = words[text.lowercased()] { return condition }
        let message = "invalid restart condition \(quoted(text)): use \"always\", \"on-failure\" or \"never\""
        reader.report(path, at: node.offset, message)
        return nil
    }

    /// The valid range of restart delays. The lower bound stops a crash loop from keeping a CPU busy.
    static let restartDelays = Duration.milliseconds(100)...Duration.seconds(86_400)
    /// The maximum value of `max_retries`.
    static let maximumRetries: UInt64 = 1_000_000

    private mutating func restartObject(_ fields: DocumentReader.Fields) -> RestartPolicy {
        var policy = RestartPolicy()
        if let node = fields.node("condition") {
            policy.condition = condition(node, fields.path("condition")) ?? .always
        }
        let retries = reader.integer(fields, "max_retries", "a number of restarts", in: 0...Self.maximumRetries)
        policy.maxRetries = retries.flatMap { $0 == 0 ? nil : Int($0) }
        policy.delay = reader.duration(fields, "delay", in: Self.restartDelays) ?? policy.delay
        let maxDelay = reader.duration(fields, "max_delay", in: Self.restartDelays)
        policy.maxDelay = maxDelay ?? max(policy.maxDelay, policy.delay)
        if let maxDelay, maxDelay < policy.delay {
            let message = "is shorter than \"delay\" (\(GoDuration.format(policy.delay))); raise it, or lower \"delay\""
            report("max_delay", of: fields, message)
        }
        return policy
    }

    // MARK: Update

    private static let updateHints = [
        "parallelism": "use \"max_parallel\"", "monitor": "use \"min_healthy_time\"",
        "failure_action": "use \"on_failure\"", "delay": "use \"min_healthy_time\"",
    ]

    mutating func update(_ fields: DocumentReader.Fields) -> UpdatePolicy {
        var policy = UpdatePolicy()
        let schema = AppSchema.update
        guard let inner = object("update", in: fields, of: "an update policy", schema: schema, hints: Self.updateHints)
        else { return policy }
        let most = 1...UInt64(AppFile.maximumReplicas)
        policy.maxParallel =
            reader.integer(inner, "max_parallel", "a number of replicas", in: most).map { Int($0) } ?? 1
        policy.order = choice(inner, "order", "an update order")
        policy.minHealthyTime =
            reader.duration(inner, "min_healthy_time", in: .zero...Self.longestUpdate)
        policy.progressDeadline =
            reader.duration(inner, "progress_deadline", in: .seconds(1)...Self.longestUpdate) ?? policy.progressDeadline
        if reader.appliesLimits, policy.minHealthyTime ?? .zero >= policy.progressDeadline,
            inner.node("progress_deadline") != nil
        {
            let message = "must be longer than \"min_healthy_time\", or no replica can become ready in time"
            report("progress_deadline", of: inner, message)
        }
        policy.onFailure = choice(inner, "on_failure", "a failure action")
        return policy
    }

    /// The maximum value of `min_healthy_time` and `progress_deadline`.
    static let longestUpdate = Duration.seconds(86_400)

    // MARK: Resources

    mutating func resources(_ fields: DocumentReader.Fields) -> Resources {
        var resources = Resources()
        let hints = ["cpus": "use \"cpu\"", "mem": "use \"memory\""]
        guard let inner = object("resources", in: fields, of: "resources", schema: AppSchema.resources, hints: hints)
        else { return resources }
        resources.cpuMillis = cpu(inner)
        resources.memory = memory(inner)
        resources.pids = reader.integer(inner, "pids", "a number of processes", in: 1...Resources.maximumPids)
        resources.outOfMemoryScore = outOfMemoryScore(inner)
        return resources
    }

    mutating func reservations(_ fields: DocumentReader.Fields, limits: Resources) -> Reservations {
        let hints = ["cpus": "use \"cpu\""]
        let schema = AppSchema.reservations
        guard let inner = object("reservations", in: fields, of: "reservations", schema: schema, hints: hints)
        else { return Reservations() }
        let reserved = Reservations(cpuMillis: cpu(inner), memory: bytes(inner, "memory"))
        if let memory = reserved.memory, let limit = limits.memory, memory > limit {
            report("memory", of: inner, "the reservation exceeds the memory limit; lower it, or raise the limit")
        }
        return reserved
    }

    /// Decodes a number of CPUs such as `0.5`, `"0.5"` or `"500m"`, in thousandths of a CPU.
    private mutating func cpu(_ fields: DocumentReader.Fields) -> UInt64? {
        guard let node = fields.node("cpu") else { return nil }
        let path = fields.path("cpu")
        let shown: String
        let millis: UInt64?
        switch node.value {
        case .number(let text):
            shown = String(text.prefix(40))
            millis = ExactDecimal(text)?.integer(times: 1000)
        case .string(let text):
            shown = quoted(text)
            let isMillis = text.hasSuffix("m")
            millis = ExactDecimal(isMillis ? String(text.dropLast()) : text)?.integer(times: isMillis ? 1 : 1000)
        default:
            reader.expected("a number of CPUs such as 0.5 or \"500m\"", node, path)
            return nil
        }
        guard let millis, (Resources.minimumCPUMillis...Resources.maximumCPUMillis).contains(millis) else {
            let message = "invalid CPU count \(shown): use 0.01 to 8192 CPUs in steps of 0.001, such as 0.5 or \"500m\""
            reader.report(path, at: node.offset, message)
            return nil
        }
        return millis
    }

    /// Decodes `oom_score_adj`, from -1000 to 1000. See proc(5).
    private mutating func outOfMemoryScore(_ fields: DocumentReader.Fields) -> Int? {
        let name = "oom_score_adj"
        guard let node = fields.node(name) else { return nil }
        if case .number(let text) = node.value, let score = Int(text), (-1000...1000).contains(score) { return score }
        report(name, of: fields, "must be a whole number from -1000 to 1000")
        return nil
    }

    private mutating func memory(_ fields: DocumentReader.Fields) -> UInt64? {
        guard let bytes = bytes(fields, "memory") else { return nil }
        guard bytes >= Resources.minimumMemory else {
            let minimum = "\(Resources.minimumMemory >> 20)MiB"
            let message =
                "\(bytes) bytes is too little memory to start a container; use at least \(minimum), or remove the limit"
            report("memory", of: fields, message)
            return nil
        }
        return bytes
    }

    /// Decodes a size in bytes, from a number or a string with a unit.
    mutating func bytes(_ fields: DocumentReader.Fields, _ name: String) -> UInt64? {
        guard let node = fields.node(name) else { return nil }
        let path = fields.path(name)
        switch node.value {
        case .number(let text):
            guard let value = ExactDecimal(text)?.integer() else {
                let message =
                    "invalid size \(text.prefix(40)): use a whole number of bytes, or a size such as \"256MB\""
                reader.report(path, at: node.offset, message)
                return nil
            }
            return value
        case .string(let text):
            do {
                return try HumanSize.parse(text)
            } catch {
                reader.report(path, at: node.offset, error.description)
                return nil
            }
        default:
            reader.expected("a number of bytes or a size such as \"256MB\"", node, path)
            return nil
        }
    }
}
