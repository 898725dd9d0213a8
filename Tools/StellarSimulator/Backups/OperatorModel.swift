/// What the operator of one app may expect. It is written from the documentation, and uses none of Stellar's code.
///
/// A backup holds everything that it does not list as missing. A restore changes nothing that it does not name, succeeds only if the
/// app serves the restored data, and can be undone unless it said otherwise.
///
/// An interrupted command can have several outcomes, so the scenario keeps every model that agrees with what it has seen.
struct OperatorModel: Hashable {
    /// The volumes of each service.
    static let services = ["db": ["data", "uploads"], "web": ["media"], "mailer": []]
    static let volumes = services.values.joined().sorted()

    struct State: Hashable {
        /// The version of the images; nil if the app is not deployed.
        var code: Int?
        var secret = 0
        var stopped: Set<String> = []
        /// The rows of each volume that has not been lost.
        var data = Dictionary(uniqueKeysWithValues: OperatorModel.volumes.map { ($0, [Int]()) })

        var running: [String] {
            guard code != nil else { return [] }
            let able = OperatorModel.services.filter { $0.value.allSatisfy { data[$0] != nil } }
            return Set(able.keys).subtracting(stopped).sorted()
        }

        /// Takes one volume from an earlier state, or with nil everything but the choice of what runs.
        func returning(to earlier: State, volume: String?) -> State {
            var next = volume == nil ? earlier : self
            if let volume { next.data[volume] = earlier.data[volume] }
            if code != nil, next.code != nil { next.stopped = stopped }
            return next
        }
    }

    /// A state that a command can go back to.
    struct Point: Hashable {
        var state: State
        /// The only volume that goes back; nil for the whole app.
        var volume: String?
        /// If false, the command may also refuse.
        var isPromised = true
    }

    struct Backup: Hashable {
        var id: String
        var state: State
        /// The volumes that it lists; nil if it lists nothing as missing.
        var only: Set<String>?
    }

    enum Restore: Hashable {
        /// Without an id, this uses the latest backup that has the volume, or all of the app.
        case backup(id: String?, volume: String?)
        case beforeDeploy
        case undo
    }

    /// What the operator was told about a restore.
    enum Answer {
        case succeeded
        /// It failed although nothing was wrong with the cluster.
        case refused
        /// It failed, and said that nothing was changed.
        case unchanged
        /// It failed, and suggested an undo.
        case undoable
        case interrupted
    }

    var state = State()
    /// Oldest first.
    var backups: [Backup] = []
    var beforeDeploy: Point?
    var undo: Point?
    /// The services that an unfinished restore must keep from running; nil if there is none. ``state`` is then outdated.
    private(set) var held: Set<String>?
    /// Whether the last restore failed, so that the next one shares its undo.
    private var isRetrying = false
    /// Whether an interrupted undo has brought the data back. Repeating it must not discard the writes since.
    private var isUndone = false

    mutating func deploy(_ code: Int) {
        beforeDeploy = state.code == nil ? nil : Point(state: state)
        state.code = code
    }

    mutating func remove() {
        state.code = nil
        state.stopped = []
        beforeDeploy = nil
    }

    mutating func write(_ row: Int) {
        for volume in state.running.flatMap({ Self.services[$0] ?? [] }) { state.data[volume]?.append(row) }
        if isUndone { undo?.state.data = state.data }
    }

    func target(of restore: Restore) -> Point? {
        switch restore {
        case .undo: return undo
        case .beforeDeploy: return beforeDeploy
        case .backup(let id, let volume):
            let backup = backups.last { backup in
                guard id ?? backup.id == backup.id else { return false }
                guard let volume else { return backup.only == nil && backup.state.code != nil }
                return backup.only?.contains(volume) ?? true
            }
            return backup.map { Point(state: $0.state, volume: volume) }
        }
    }

    /// The models that can follow a restore; empty if the answer itself breaks the rules.
    ///
    /// - Parameter isReversible: false if the plan said that there can be no undo.
    func outcomes(of restore: Restore, _ answer: Answer, isReversible: Bool) -> [OperatorModel] {
        guard let target = target(of: restore) else { return answer == .succeeded ? [] : [self] }
        var begun = self
        begun.beforeDeploy?.isPromised = restore == .beforeDeploy && target.isPromised
        begun.isRetrying = true
        if restore != .undo, !isRetrying { begun.undo = Point(state: state, volume: target.volume) }
        if !isReversible { begun.undo?.isPromised = false }

        var stuck = begun
        stuck.held = Set(Self.services.filter { target.volume.map($0.value.contains) ?? true }.keys)
        var replaced = begun
        replaced.state = state.returning(to: target.state, volume: target.volume)
        replaced.held = nil
        replaced.isUndone = restore == .undo
        var finished = replaced
        finished.isRetrying = false
        finished.isUndone = false
        finished.beforeDeploy?.isPromised = false
        if restore == .undo { finished.undo = nil }

        switch answer {
        case .succeeded: return [finished]
        case .refused: return target.isPromised ? [] : [self]
        case .unchanged: return [self]
        case .undoable: return (isRetrying ? [self] : []) + [stuck, replaced]
        case .interrupted: return [self, stuck, replaced, finished]
        }
    }
}

extension OperatorModel.State {
    /// One line for each service that runs, and one for each volume. The scenario describes the hosts in the same way.
    var facts: [String] {
        let services = running.map { service in
            Self.fact(
                about: service,
                code: "\(code ?? 0)",
                secret: "\(secret)",
                mounts: (OperatorModel.services[service] ?? []).compactMap { data[$0] }
            )
        }
        return (services + data.map { Self.fact(about: $0.key, rows: $0.value) }).sorted()
    }

    static func fact(about service: String, code: String, secret: String, mounts: [[Int]]) -> String {
        "\(service) runs version \(code) with secret \(secret) on \(mounts)"
    }

    static func fact(about volume: String, rows: [Int]) -> String { "volume \(volume) has \(rows)" }
}
