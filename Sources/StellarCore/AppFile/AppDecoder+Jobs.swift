// The field `depends_on`, and the rules for jobs that involve other fields.
extension AppDecoder {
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
