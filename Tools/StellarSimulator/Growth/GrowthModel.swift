/// What an operator expects of the apps in a growing cluster. It shares no code with Stellar.
struct GrowthModel {
    /// A service in an app file.
    struct Service: Equatable {
        enum Kind { case stateless, database, job }

        var kind: Kind
        var replicas = 1
        var version = 1
        var port: Port?
        /// The node that the file names.
        var node: Int?
    }

    struct Port: Equatable {
        enum Scope: CaseIterable { case standard, loopback, host, everyNode }

        var number: UInt16
        var scope: Scope
    }

    /// The services of an app file, by name.
    typealias File = [String: Service]

    struct App {
        var file: File
        /// The files that rollbacks return to, the next one last.
        var earlier: [File] = []
        /// The counts that were set with `scale`, by service.
        var scaled: [String: Int] = [:]
        var stopped: Set<String> = []
        /// What the app had before its latest deploy or rollback, in case that is cancelled or replaced.
        var settled: (file: File, earlier: [File], scaled: [String: Int])?

        func replicas(of service: String) -> Int {
            stopped.contains(service) ? 0 : scaled[service] ?? file[service]?.replicas ?? 0
        }
    }

    /// The effect of a command, as its operator understood it.
    enum Change {
        /// `resizing` has the services whose `replicas` the operator edited.
        case deploy(File, resizing: Set<String>)
        case rollback(to: File)
        case delete
        case scale(String, to: Int, starts: Bool)
        case stop(Set<String>)
        case start(Set<String>)
        case restart(String)

        /// If both sides of a partition redefine an app, the later command wins. The other changes merge.
        fileprivate var redefinesApp: Bool {
            switch self {
            case .deploy, .rollback, .delete: true
            case .scale, .stop, .start, .restart: false
            }
        }
    }

    /// A command that took effect on one side of a partition.
    struct Entry {
        var app: String
        var change: Change
        var side: Int
        /// Whether an earlier deploy was still waiting for a node.
        var interrupts: Bool
    }

    private(set) var apps: [String: App] = [:]

    /// - Parameter interrupts: whether the current version is only partly deployed, so that no rollback returns to it.
    mutating func apply(_ change: Change, to name: String, interrupts: Bool = false) {
        if case .deploy(let file, _) = change, apps[name] == nil {
            apps[name] = App(file: file)
            return
        }
        guard var app = apps.removeValue(forKey: name) else { return }
        let settled = (interrupts ? app.settled : nil) ?? (app.file, app.earlier, app.scaled)
        if change.redefinesApp { app.settled = settled }
        switch change {
        case .deploy(let file, let resized):
            app.earlier = settled.earlier + [settled.file]
            app.file = file
            for service in resized { app.scaled[service] = nil }
        case .rollback where interrupts: (app.file, app.earlier, app.scaled) = settled
        case .rollback(var file):
            for (name, service) in app.file { file[name]?.replicas = service.replicas }
            app.earlier = Array(app.earlier.dropLast())
            app.file = file
        case .delete: return
        case .scale(let service, let replicas, let starts):
            app.scaled[service] = replicas
            app.settled?.scaled[service] = replicas
            if starts { app.stopped.remove(service) }
        case .stop(let services): app.stopped.formUnion(services)
        case .start(let services): app.stopped.subtract(services)
        case .restart: break
        }
        apps[name] = app
    }

    /// Applies the commands of both sides of a partition in their order, except for those that lose a conflict.
    ///
    /// - Returns: the commands that were lost.
    mutating func merge(_ entries: [Entry]) -> [Entry] {
        var winners: [String: Entry] = [:]
        for entry in entries where entry.change.redefinesApp { winners[entry.app] = entry }
        func isLost(_ entry: Entry) -> Bool { entry.change.redefinesApp && winners[entry.app]?.side != entry.side }
        for entry in entries where !isLost(entry) { apply(entry.change, to: entry.app, interrupts: entry.interrupts) }
        return entries.filter(isLost)
    }

    /// The services whose processes a change may start or stop.
    func services(namedBy change: Change, in app: String) -> Set<String> {
        let current = apps[app]?.file ?? [:]
        return switch change {
        case .deploy(let file, _): Set(file.keys.filter { file[$0] != current[$0] })
        case .rollback(let file): Set(file.keys.filter { file[$0]?.version != current[$0]?.version })
        case .delete: Set(current.keys)
        case .scale(let service, _, _), .restart(let service): [service]
        case .stop(let services), .start(let services): services
        }
    }

    /// One line such as `app1.web v2` for each replica that should run, in order.
    var replicas: [String] {
        apps.flatMap { name, app in
            app.file.filter { $0.value.kind != .job }.flatMap { service, settings in
                repeatElement("\(name).\(service) v\(settings.version)", count: app.replicas(of: service))
            }
        }.sorted()
    }
}
