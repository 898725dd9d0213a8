// The fields `job`, `pre_start` and `depends_on`.
extension AppDecoder {
    static let jobTimeouts = Duration.seconds(1)...Duration.seconds(7 * 86_400)

    mutating func job(_ fields: DocumentReader.Fields) -> JobPolicy? {
        if fields.isNull("job") {
            report("job", of: fields, "has no value; for a job that runs in each deploy, write {}")
        }
        let hints = ["cron": "use \"schedule\"", "triggers": "use \"schedule\" or \"manual\""]
        guard let inner = object("job", in: fields, of: "a job", schema: AppSchema.job, hints: hints) else {
            return nil
        }
        var job = JobPolicy()
        if let text = reader.string(inner, "schedule") {
            do { job.schedule = try CronSchedule(text) } catch { report("schedule", of: inner, error.description) }
        }
        job.timeZone = reader.string(inner, "timezone")
        if let zone = job.timeZone, !TimeZoneRules.isValidName(zone) {
            report("timezone", of: inner, "invalid time zone \(quoted(zone)): use a name such as \"Europe/Berlin\"")
        } else if job.timeZone != nil, inner.node("schedule") == nil {
            report("timezone", of: inner, "has no effect without a \"schedule\"")
        }
        job.isManual = reader.bool(inner, "manual") ?? false
        if job.isManual, job.schedule != nil {
            report(
                "manual",
                of: inner,
                "cannot be combined with \"schedule\"; \(Remedy("jobs", "run")) can start a scheduled job too"
            )
        }
        let retries = reader.integer(inner, "retries", "a number of retries", in: 0...UInt64(JobPolicy.maximumRetries))
        job.retries = Int(retries ?? 0)
        if job.followsAddresses, job.timeZone != nil { report("timezone", of: inner, "has no effect with @addresses") }
        if job.followsAddresses, job.retries > 0 {
            report("retries", of: inner, "remove it: a job with @addresses runs again until it succeeds")
        }
        job.timeout = reader.duration(inner, "timeout", in: Self.jobTimeouts) ?? job.timeout
        return job
    }

    mutating func preStart(_ fields: DocumentReader.Fields) -> [PreStartStep] {
        let hints = [
            "environment": "use \"env\"", "working_dir": "use \"workdir\"",
            "image": "steps run in the service's image; for another image, add a job and depend on it",
            "per_replica": "steps run once per deploy", "privileged": "steps have the privileges of their service",
        ]
        let places = reader.list(fields, "pre_start", of: "steps")
        guard places.count <= PreStartStep.maximumCount else {
            report("pre_start", of: fields, "has \(places.count) steps; the limit is \(PreStartStep.maximumCount)")
            return []
        }
        return places.compactMap { place in
            guard let inner = object(place, of: "a step", schema: AppSchema.step, hints: hints) else { return nil }
            var step = PreStartStep(command: limitedStrings(inner, "command").map(\.text))
            if step.command.first ?? "" == "" {
                report("command", of: inner, "must be a command, such as [\"./manage.py\", \"migrate\"]")
            }
            step.user = user(inner)
            step.workdir = workdir(inner)
            step.env = environment(inner)
            step.timeout = reader.duration(inner, "timeout", in: Self.jobTimeouts) ?? step.timeout
            return step
        }
    }

    /// A list of service names, or an object with a condition for each.
    mutating func dependencies(_ fields: DocumentReader.Fields) -> [String: DependencyCondition] {
        guard let node = fields.node("depends_on"), case .object(let members) = node.value else {
            let names = limitedStrings(fields, "depends_on", of: "service names").map(\.text)
            return Dictionary(names.map { ($0, .started) }) { first, _ in first }
        }
        let names = members.map(\.name)
        guard withinLimit(names, fields, "depends_on"),
            let inner = reader.object(node, fields.path("depends_on"), of: "depends_on", known: names)
        else { return [:] }
        var conditions: [String: DependencyCondition] = [:]
        for name in names {
            if let value = inner.node(name), case .object = value.value {
                let long = reader.object(value, inner.path(name), of: "a dependency", known: AppSchema.dependency.names)
                conditions[name] = long.flatMap { choice($0, "condition", "a condition") } ?? .started
            } else {
                conditions[name] = choice(inner, name, "a condition") ?? .started
            }
        }
        return conditions
    }

    /// Reports the fields that make no sense for a job.
    mutating func checkJob(_ service: Service, _ fields: DocumentReader.Fields) {
        guard service.job != nil else { return }
        let problems = [
            ("restart", service.restart != .always, "use \"retries\" in \"job\""),
            ("replicas", service.replicas > 1, "a job has one run at a time"),
            ("mode", service.isGlobal, "a job runs on one node"),
            ("endpoints", !service.endpoints.isEmpty, "a job gets no requests"),
            ("ports", !service.ports.isEmpty, "a job gets no requests"),
            ("health_check", service.healthCheck != nil, "a job succeeds by exiting with status 0"),
            ("pre_start", !service.preStart.isEmpty, "add another job, and name it in \"depends_on\""),
        ]
        for (field, isSet, reason) in problems where isSet {
            report(field, of: fields, "does not apply to a job; \(reason)")
        }
    }

    /// Checks that each dependency exists and can meet its condition, and that there is no cycle.
    mutating func checkDependencies(_ services: [(service: Service, place: DocumentReader.Place)]) {
        let app = App(name: "", services: services.map(\.service))
        for (service, place) in services {
            for (name, condition) in service.dependsOn.sorted(by: { $0.key < $1.key }) {
                guard let problem = app.problem(with: service.name, dependingOn: name, condition) else { continue }
                reportDependency(of: place, problem)
            }
        }
        guard let cycle = app.dependencyCycle, let place = services.first(where: { $0.service.name == cycle[0] })?.place
        else { return }
        let message = "has a cycle: \(cycle.joined(separator: " → ")); remove one of these dependencies"
        reportDependency(of: place, message)
    }

    private mutating func reportDependency(of service: DocumentReader.Place, _ message: String) {
        let offset = service.node.objectMembers?.first { $0.name == "depends_on" }?.offset ?? service.node.offset
        reader.report(service.path + ".depends_on", at: offset, message)
    }

}

extension App {
    fileprivate func problem(
        with dependent: String,
        dependingOn name: String,
        _ condition: DependencyCondition
    ) -> String? {
        guard let dependency = service(named: name) else {
            let nearest = Suggestion.nearest(to: name, in: services.map(\.name).filter { $0 != dependent })
            return "there is no service \(quoted(name))" + (nearest.map { "; did you mean \(quoted($0))?" } ?? "")
        }
        guard let job = dependency.job else {
            return condition == .completed
                ? "\(quoted(name)) is not a job, so it never completes; add \"job\": {} to it" : nil
        }
        guard job.runsOnDeploy else {
            return "job \(quoted(name)) does not run during a deploy, so nothing can wait for it"
        }
        return condition == .healthy
            ? "\(quoted(name)) is a job; use \(quoted(DependencyCondition.completed.rawValue))" : nil
    }

    /// The services along one cycle of dependencies, with the first one repeated at the end; nil if there is no cycle.
    fileprivate var dependencyCycle: [String]? {
        var edges = Dictionary(services.map { ($0.name, $0.dependsOn.keys.sorted()) }) { first, _ in first }
        // Remove the services that could start, until only cycles and their dependents are left.
        while case let blocked = edges.filter({ $0.value.contains { edges[$0] != nil } }), blocked.count < edges.count {
            edges = blocked
        }
        var path: [String] = []
        var next = edges.keys.min()
        while let name = next {
            if let start = path.firstIndex(of: name) { return path[start...] + [name] }
            path.append(name)
            next = edges[name]?.first { edges[$0] != nil }
        }
        return nil
    }
}

extension AppFile {
    static func node(of job: JobPolicy) -> JSONNode {
        var members = ObjectBuilder()
        if let schedule = job.schedule { members.add("schedule", .string(schedule.description)) }
        if let zone = job.timeZone { members.add("timezone", .string(zone)) }
        if job.isManual { members.add("manual", .bool(true)) }
        if job.retries != 0 { members.add("retries", .number("\(job.retries)")) }
        if job.timeout != JobPolicy.defaultTimeout { members.add("timeout", duration: job.timeout) }
        return members.node
    }

    static func node(of step: PreStartStep) -> JSONNode {
        var members = ObjectBuilder()
        members.add("command", strings: step.command)
        if let user = step.user { members.add("user", .string(user)) }
        if let workdir = step.workdir { members.add("workdir", .string(workdir)) }
        members.add("env", strings: step.env)
        if step.timeout != JobPolicy.defaultTimeout { members.add("timeout", duration: step.timeout) }
        return members.node
    }
}
