/// What the operator of one site may expect. It is written from the documentation, and uses none of Stellar's code.
///
/// A command first becomes the site's ``waitingChange`` or ``waitingSecret``, and takes effect when the site is reachable. If it can
/// end in several ways, the scenario keeps every model that agrees with what it has seen.
struct SiteModel: Hashable {
    /// The volume whose schema the migrations advance.
    static let database: String = "data"
    static let volumes: [String] = [database, "uploads"]
    /// The number of versions after which an app's history may have dropped the target of a rollback.
    private static let historyLimit: Int = 10

    /// One version of the project.
    struct Code: Hashable {
        enum Defect: CaseIterable {
            /// The migration fails, and changes nothing.
            case migration
            /// The migration works, but the server then keeps exiting.
            case server
        }

        var version: Int = 1
        /// The schema that the migration makes, and that the server needs.
        var schema: Int = 1
        var webImage: Int = 1
        var databaseImage: Int = 1
        var defect: Defect?
    }

    struct State: Hashable {
        /// The last version that has worked.
        var code: Code = Code()
        /// The versions that rollbacks return to, the next one last.
        var earlier: [Code] = []
        /// Whether a later deploy has failed, and was not rolled back.
        var hasStopped: Bool = false
        var secret: Int = 0
        var schema: Int = 1
        var rows: [String: [Int]] = [:]

        /// A volume's rows, after the negated schema if it is the database.
        func contents(of volume: String) -> [Int] {
            (volume == SiteModel.database ? [-schema] : []) + rows[volume, default: []]
        }

        fileprivate mutating func migrate() { schema = max(schema, code.schema) }
    }

    /// A state that a restore can go back to.
    struct Point: Hashable {
        var state: State
        /// A value that was waiting for the site at that time. A restore may bring back either one.
        var waitingSecret: Int?
        var volumes: [String] = SiteModel.volumes
        /// Whether the code and the secret go back too.
        var includesCode: Bool = true
        /// If false, the restore may also be refused.
        var isPromised: Bool = true
    }

    struct Backup: Hashable {
        var id: String
        var point: Point
    }

    enum Change: Hashable {
        case deploy(Code)
        case rollback
    }

    /// Whether the site can make a backup when it gets a change.
    enum Storage {
        case up, down, unreliable
    }

    private(set) var state: State = State()
    private(set) var waitingChange: Change?
    private(set) var waitingSecret: Int?
    /// Whether the site has been given a command that it has not carried out, even if that was cancelled since.
    private(set) var isUpdating: Bool = false
    /// Whether the last change has failed.
    private(set) var hasFailed: Bool = false
    /// The backups that claim to have the site's app, oldest first.
    private(set) var backups: [Backup] = []
    private var beforeDeploy: Point?
    /// What each `--undo` returns to, the next one last.
    private var undos: [Point] = []
    /// An upper bound on the entries that the app's history has had.
    private var versions: Int = 1

    init(secret: Int) { state.secret = secret }

    mutating func write(_ row: Int) {
        for volume in Self.volumes { state.rows[volume, default: []].append(row) }
    }

    // MARK: Deploys, rollbacks and secrets

    mutating func deploy(_ code: Code) {
        waitingChange = .deploy(code)
        beginUpdate()
    }

    mutating func setSecret(to value: Int) {
        waitingSecret = value
        beginUpdate()
    }

    /// The version that a rollback leads to; nil if there is none. A rollback cancels a deploy that is waiting.
    var rollbackTarget: Code? {
        switch waitingChange {
        case .deploy?: state.code
        case .rollback?: nil
        case nil: state.hasStopped ? state.code : state.earlier.last
        }
    }

    var mayRefuseRollback: Bool {
        rollbackTarget == nil || isUpdating && waitingChange == nil || versions >= Self.historyLimit
    }

    /// Whether a rollback must ask first, because a migration has run that its target does not know.
    var rollbackNeedsConsent: Bool {
        waitingChange == nil && rollbackTarget.map { $0.schema < state.schema } == true
    }

    mutating func rollBack() {
        waitingChange = waitingChange == nil ? .rollback : nil
        beginUpdate()
    }

    private mutating func beginUpdate() {
        isUpdating = true
        versions += 1
        beforeDeploy?.isPromised = false
    }

    /// Whether the site already runs what its waiting commands ask for.
    var isAsRequested: Bool { waitingSecret == nil && (waitingChange == nil || waitingChange == .deploy(state.code)) }

    /// Whether the waiting change gives a service with a volume a new image, so that a backup must precede it.
    var needsBackup: Bool {
        guard case .deploy(let code)? = waitingChange, !state.hasStopped else { return false }
        return code.webImage != state.code.webImage || code.databaseImage != state.code.databaseImage
    }

    /// The models that can follow once the site has carried out its commands. A new secret stays in all of them.
    func caughtUp(storage: Storage) -> [SiteModel] {
        var unchanged: SiteModel = self
        unchanged.state.secret = waitingSecret ?? state.secret
        unchanged.waitingChange = nil
        unchanged.waitingSecret = nil
        unchanged.isUpdating = false
        unchanged.hasFailed = false
        guard let waitingChange else { return [unchanged] }
        guard case .deploy(let code) = waitingChange else { return [unchanged.rolledBack] }

        unchanged.beforeDeploy = nil
        var saved: SiteModel = unchanged
        if needsBackup { saved.beforeDeploy = now }
        unchanged.hasFailed = true
        return switch needsBackup ? storage : .up {
        case .up: saved.deployed(code)
        case .down: [unchanged]
        case .unreliable: saved.deployed(code) + [unchanged]
        }
    }

    private var rolledBack: SiteModel {
        var next: SiteModel = self
        if !state.hasStopped, let code = next.state.earlier.popLast() { next.state.code = code }
        next.state.hasStopped = false
        next.state.migrate()
        return next
    }

    private func deployed(_ code: Code) -> [SiteModel] {
        var next: SiteModel = self
        if code.defect != .migration { next.state.schema = max(state.schema, code.schema) }
        guard code.defect != nil else {
            if code != state.code { next.state.earlier.append(state.code) }
            next.state.code = code
            next.state.hasStopped = false
            return [next]
        }
        next.hasFailed = true
        var stopped: SiteModel = next
        stopped.state.hasStopped = true
        next.beforeDeploy?.isPromised = false
        return [next, stopped]
    }

    // MARK: Backups and restores

    private var now: Point { Point(state: state, waitingSecret: waitingSecret) }

    mutating func addBackup(_ id: String) { backups.append(Backup(id: id, point: now)) }

    /// What a restore returns to; nil if the model cannot tell, or if that is a deploy that had stopped.
    func target(of restore: OperatorModel.Restore, withCode: Bool = false) -> Point? {
        var point: Point?
        switch restore {
        case .undo: point = undos.last
        case .beforeDeploy: point = beforeDeploy
        case .replaced: point = nil
        case .backup(let id, let volume):
            point = backups.last { id ?? $0.id == $0.id }?.point
            point?.volumes = volume.map { [$0] } ?? Self.volumes
            point?.includesCode = volume == nil || withCode
        }
        return point?.state.hasStopped == true ? nil : point
    }

    /// The models that can follow a restore that has succeeded.
    ///
    /// - Parameter isSaved: whether all of the replaced data could be backed up. If not, an undo must get it elsewhere, or refuse.
    func restored(to point: Point, isUndo: Bool, isSaved: Bool) -> [SiteModel] {
        var next: SiteModel = self
        if point.includesCode { next.state = point.state }
        for volume in Self.volumes {
            next.state.rows[volume] = (point.volumes.contains(volume) ? point.state : state).rows[volume]
        }
        next.state.schema = (point.volumes.contains(Self.database) ? point.state : state).schema
        next.state.migrate()
        next.hasFailed = false
        next.versions += 1
        next.beforeDeploy = nil
        let replaced: Point = Point(
            state: state,
            volumes: point.volumes,
            includesCode: point.includesCode,
            isPromised: isSaved
        )
        next.undos = isUndo ? Array(undos.dropLast()) : (isSaved ? undos : []) + [replaced]
        guard point.includesCode, let secret = point.waitingSecret else { return [next] }
        var other: SiteModel = next
        other.state.secret = secret
        return [next, other]
    }

    /// The models of the site in a new cluster, which has only the backups.
    func rebuilt(from point: Point) -> [SiteModel] {
        var empty: SiteModel = SiteModel(secret: 0)
        empty.backups = backups
        empty.versions = versions
        return empty.restored(to: point, isUndo: true, isSaved: false)
    }
}

extension SiteModel.State {
    static let stoppedFact: String = "the deploy has stopped"

    /// One line for each volume, and one for each service. The scenario describes the hosts in the same way.
    var facts: [String] {
        let volumes: [String] = SiteModel.volumes.map { Self.fact(about: "volume \($0)", contents: contents(of: $0)) }
        guard !hasStopped else { return (volumes + [Self.stoppedFact]).sorted() }
        let services: [String] = [
            Self.fact(
                about: Self.server(version: code.version, secret: "\(secret)"),
                contents: contents(of: "uploads")
            ),
            Self.fact(about: Self.databaseServer(image: "\(code.databaseImage)"), contents: contents(of: "data")),
        ]
        return (volumes + services).sorted()
    }

    static func server(version: Int, secret: String) -> String { "web, at version \(version) with secret \(secret)," }

    static func databaseServer(image: String) -> String { "db, with image \(image)," }

    static func fact(about subject: String, contents: [Int]) -> String {
        let schema: String = contents.first.flatMap { $0 < 0 ? "schema \(-$0) and " : nil } ?? ""
        return "\(subject) has \(schema)rows \(contents.filter { $0 > 0 })"
    }
}
