import StellarCore

/// A job or `pre_start` step whose result is lost, because a store that it fills has no volume, and gets a new container.
struct Lapse {
    var service: Service
    /// The dependency that starts empty.
    var store: String
    /// Whether the step can also reach data that was kept, on which it must not run again by itself.
    var reachesKeptData: Bool
}

extension DesiredApp {
    /// The steps that have run in `previous`, and whose results this state lacks.
    func lapses(since previous: DesiredApp) -> [Lapse] {
        guard release.app.services.contains(where: { !$0.dependsOn.isEmpty && !$0.deployRuns.isEmpty }) else {
            return []
        }
        let app: App = pinned
        func reachesData(_ name: String) -> Bool {
            app.dependencies(of: name).union([name]).compactMap(app.service(named:)).contains(where: \.writesData)
        }
        return services.filter { !$0.deployRuns.isEmpty && wantedReplicas(of: $0.name) != 0 }.compactMap { service in
            guard previous.release.app.service(named: service.name) != nil else { return nil }
            // A dependency that uses a database keeps the result there.
            let emptied: Service? = app.dependencies(of: service.name).sorted().compactMap(app.service(named:)).first {
                $0.job == nil && $0.replicas > 0 && !reachesData($0.name) && !keepsContainer(of: $0, since: previous)
            }
            return emptied.map { Lapse(service: service, store: $0.name, reachesKeptData: reachesData(service.name)) }
        }
    }

    /// - Parameter service: Its image must have a digest.
    private func keepsContainer(of service: Service, since previous: DesiredApp) -> Bool {
        let specification: SpecificationHash = SpecificationHash(of: service)
        return previous.containers(of: service.name).contains { id, container in
            container.specification == specification && container.node == assignment[id]
        }
    }

    /// The services whose lapsed steps a deploy or rollback repeats.
    func servicesToRepeat(after previous: DesiredApp, extent: DeployExtent) -> Set<String> {
        let safe: [Lapse] = lapses(since: previous).filter { !$0.reachesKeptData && $0.service.replicas > 0 }
        return Set(safe.map(\.service.name).filter(extent.includes))
    }

    /// Names each lapsed step that this state's rollout does not run, with the command that runs it.
    package func describeLapses(since previous: DesiredApp) -> [(service: String, text: String)] {
        lapses(since: previous).filter { rollout?.stages[$0.service.name]?.steps.isEmpty != false }.map { lapse in
            let service: String = lapse.service.name
            let (work, command): (String, Remedy) =
                lapse.service.job == nil
                ? ("the pre_start steps of \(service)", Remedy("up", "-d", "--force-recreate", service))
                : ("the job \(service)", Remedy("jobs", "run", "\(name).\(service)"))
            let cause: String =
                "\(name).\(lapse.store) has no volume, so its new container lacks anything stored by \(work)"
            return (service, "\(cause). If it needs that: \(command)")
        }
    }
}

extension Service {
    fileprivate var writesData: Bool { volumes.contains { !$0.readOnly } || !writableFolders.isEmpty }
}
