/// What the operator of one app may expect. It is written from the documentation, and uses none of Stellar's code.
///
/// A backup holds everything that it does not list as missing. A restore changes nothing that it does not name, succeeds only if the
/// app serves the restored data, and can be undone at any depth unless it said otherwise.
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
            next.data.merge(data) { restored, _ in restored }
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
        /// Restores a backup that preceded a restore.
        case replaced(id: String)
    }

    /// What the operator was told about a restore.
    enum Answer {
        case succeeded
        /// It failed although nothing was wrong with the cluster.
        case refused
        /// It failed, and said that nothing was changed.
        case unchanged
        case interrupted
    }

    var state = State()
    /// Oldest first.
    var backups: [Backup] = []
    var beforeDeploy: Point?
    /// What each `--undo` returns to, the next one last.
    var undos: [Point] = []
    /// The states that restores have replaced, by the backup that they said has them.
    private(set) var replaced: [String: Point] = [:]
    /// The unfinished restore; nil if there is none. ``state`` is then the state before it.
    private var hold: Hold?

    private struct Hold: Hashable {
        /// What the restore is replacing; nil if that has no whole backup.
        var before: Point?
        var isUndo: Bool
        var services: Set<String>
    }

    /// The services that an unfinished restore must keep from running; nil if there is none.
    var held: Set<String>? { hold?.services }

    mutating func deploy(_ code: Int) {
        beforeDeploy = state.code == nil ? nil : Point(state: state)
        state.code = code
    }

    mutating func remove() {
        state.code = nil
        state.stopped = []
        beforeDeploy = nil
        undos = []
    }

    mutating func write(_ row: Int) {
        for volume in state.running.flatMap({ Self.services[$0] ?? [] }) { state.data[volume]?.append(row) }
    }

    func target(of restore: Restore) -> Point? {
        switch restore {
        case .undo: return hold?.isUndo == false ? hold?.before : undos.last
        case .replaced(let id): return replaced[id]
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
    /// - Parameters:
    ///   - isReversible: whether the plan said that everything is backed up first.
    ///   - undoBackup: the backup that the result named as the way back.
    func outcomes(of restore: Restore, _ answer: Answer, isReversible: Bool, undoBackup: String?) -> [OperatorModel] {
        guard let target = target(of: restore) else { return answer == .succeeded ? [] : [self] }
        let isGivingUp = restore == .undo && hold?.isUndo == false
        let isSaved = isGivingUp || isReversible && (hold == nil || hold?.before != nil)
        var before = isSaved ? Point(state: state, volume: target.volume) : nil
        // Only the volumes that are replaced are saved.
        before?.state.data = state.data.filter { target.state.data[$0.key] != nil }

        var stuck = self
        stuck.beforeDeploy?.isPromised = restore == .beforeDeploy && target.isPromised
        let services = Set(Self.services.filter { target.volume.map($0.value.contains) ?? true }.keys)
        stuck.hold = Hold(before: before, isUndo: restore == .undo && !isGivingUp, services: services)
        var finished = stuck
        finished.state = state.returning(to: target.state, volume: target.volume)
        finished.hold = nil
        if restore != .undo { finished.undos = before.map { undos + [$0] } ?? [] }
        if restore == .undo, !isGivingUp { finished.undos.removeLast() }
        if finished.state.code == nil { finished.remove() }
        if let undoBackup { finished.replaced[undoBackup] = before }

        switch answer {
        case .succeeded: return [finished]
        case .refused: return target.isPromised ? [] : [self]
        case .unchanged: return [self]
        case .interrupted: return [self, stuck, finished]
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
