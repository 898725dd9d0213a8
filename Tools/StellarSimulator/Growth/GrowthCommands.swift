import SeededRandom
import StellarCore
import StellarOrchestrator
import StellarPlanning
import StellarState

/// Makes up apps, and commands that fit their current state.
struct GrowthCommands {
    struct Command: Sendable {
        var app: String
        /// The service that the operator typed, if any.
        var service: String?
        var change: GrowthModel.Change
    }

    private var random: SplitMix64
    /// The last number that was used for an app, a version or a port. No number is used twice.
    private var serial = 1

    init(seed: UInt64) { random = SplitMix64(seed: seed) }

    /// - Parameter node: the node that the file names for one of its services.
    mutating func newApp(on node: Int? = nil) -> Command {
        var file: GrowthModel.File = [:]
        file["web"] = .init(kind: .stateless, replicas: random.pick([1, 1, 2, 3]), port: newPort())
        file["worker"] = .init(kind: .stateless, node: node)
        if random.oneIn(2) { file["db"] = .init(kind: .database, port: newPort()) }
        if random.oneIn(3) { file["report"] = .init(kind: .job) }
        return Command(app: "app\(nextSerial())", change: .deploy(file, resizing: []))
    }

    mutating func next(for name: String, _ app: GrowthModel.App) -> Command {
        let service = random.pick(app.file.filter { $0.value.kind != .job }.keys.sorted())
        let target = random.oneIn(3) ? nil : service
        let selected = target.map { Set([$0]) } ?? Set(app.file.keys)
        let isStopped = app.stopped.contains(service)
        switch random.pick(Array(0..<16)) {
        case 0..<4:
            let change = GrowthModel.Change.scale(
                "web",
                to: random.pick([1, 2, 3, 4]),
                starts: app.stopped.contains("web")
            )
            return Command(app: name, service: "web", change: change)
        case 4..<8 where isStopped:
            return Command(app: name, service: target, change: .start(selected.intersection(app.stopped)))
        case 4..<7: return Command(app: name, service: target, change: .stop(selected.subtracting(app.stopped)))
        case 7: return Command(app: name, service: service, change: .restart(service))
        case 8: return Command(app: name, change: .delete)
        case 9..<12: if let previous = app.earlier.last { return Command(app: name, change: .rollback(to: previous)) }
        default: break
        }
        var file = app.file
        file[service]?.version = nextSerial()
        if random.oneIn(3) { file[service]?.port = newPort() }
        if random.oneIn(3) { file["web"]?.replicas = random.pick([1, 2, 3]) }
        let resized = file.keys.filter { file[$0]?.replicas != app.file[$0]?.replicas }
        return Command(app: name, change: .deploy(file, resizing: Set(resized)))
    }

    private mutating func newPort() -> GrowthModel.Port? {
        guard !random.oneIn(4) else { return nil }
        let scope = random.oneIn(2) ? .standard : random.pick(GrowthModel.Port.Scope.allCases)
        return GrowthModel.Port(number: UInt16(10_000 + nextSerial()), scope: scope)
    }

    private mutating func nextSerial() -> Int {
        serial += 1
        return serial
    }
}

extension GrowthCommands.Command: CustomStringConvertible {
    private var target: String { service.map { "\(app).\($0)" } ?? app }

    var description: String {
        switch change {
        case .deploy(let file, _):
            let services = file.sorted { $0.key < $1.key }.map { name, service in
                let port = service.port.map { " port \($0.number) (\($0.scope))" } ?? ""
                return
                    "\(name) v\(service.version) x \(service.replicas)\(port)\(service.node.map { " on n\($0)" } ?? "")"
            }
            return "deploy \(app): \(services.joined(separator: ", "))"
        case .rollback: return "rollback \(app)"
        case .delete: return "rm \(app)"
        case .scale(_, let replicas, _): return "scale \(target) \(replicas)"
        case .stop: return "stop \(target)"
        case .start: return "start \(target)"
        case .restart: return "restart \(target)"
        }
    }

    func run(with apps: Orchestrator, _ progress: @escaping CommandProgressHandler) async throws {
        switch change {
        case .deploy(let file, _):
            let services = file.sorted { $0.key < $1.key }.map { $0.value.json(named: $0.key) }
            let text = #"{"name": "\#(app)", "services": [\#(services.joined(separator: ", "))]}"#
            try await apps.create(AppFile.parse(text), progress)
        case .rollback: try await apps.rollback(app, to: "", progress)
        case .delete: try await apps.delete(app, progress)
        case .scale(_, let replicas, _): try await apps.scale(target, to: replicas, progress)
        case .stop: try await apps.commands.run(.stop(target), progress)
        case .start: try await apps.commands.run(.start(target), progress)
        case .restart: try await apps.restarts.restart(target, progress)
        }
    }
}

extension GrowthModel.Service {
    /// The service in an app file. Only its timeouts differ from the defaults, to keep a run short.
    fileprivate func json(named name: String) -> String {
        var fields = [#""name": "\#(name)", "image": "\#(name)", "process": {"args": ["v\#(version)"]}"#]
        if kind == .job {
            fields.append(#""job": {"schedule": "0 0 1 1 *"}"#)
        } else {
            fields.append(#""replicas": \#(replicas), "restart": true"#)
            fields.append(#""update": {"min_healthy_time": "1s", "progress_deadline": "60s"}"#)
        }
        if kind == .database { fields.append(#""volumes": ["data:/data"]"#) }
        if let node { fields.append(#""node": "n\#(node)""#) }
        if let port { fields.append(#""ports": [\#(port.json)]"#) }
        return "{\(fields.joined(separator: ", "))}"
    }
}

extension GrowthModel.Port {
    fileprivate var json: String {
        switch scope {
        case .standard: #""\#(number):80""#
        case .loopback: #""127.0.0.1:\#(number):80""#
        case .host: #"{"port": "\#(number):80", "mode": "host"}"#
        case .everyNode: #"{"port": "\#(number):80", "mode": "mesh"}"#
        }
    }
}
