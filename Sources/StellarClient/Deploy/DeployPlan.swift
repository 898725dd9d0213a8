package import StellarAPI
import StellarCore

/// The result of a dry run: the replicas and settings that a deploy, rollback, scale or delete would change, and the risks.
public struct DeployPlan: Sendable, Hashable {
    /// What happens to a replica, job or step.
    public enum Action: String, Sendable, Codable {
        /// A new replica starts.
        case create
        /// The replica gets a new container.
        case replace
        /// Nothing happens to it.
        case keep
        /// The replica is removed. Its volumes stay.
        case remove
        /// The replica goes to another node.
        case move
        /// A job or a `pre_start` step runs.
        case run
        /// A job gets a schedule.
        case schedule
        /// The cluster is newer than this client.
        case unknown
    }

    /// The effect on one replica, or a `pre_start` step.
    public struct Step: Sendable, Hashable {
        /// The replica's ID, or `APP.SERVICE` for a step.
        public var name: String
        /// The node; nil if it is chosen later.
        public var node: String?
        /// The change that the command would make, such as creating or replacing the replica.
        public var action: Action
        /// Details for the user.
        public var note: String?

        package init(_ step: ApplicationPlanStep) {
            name = step.replica
            node = step.node.nonEmpty
            action = Action(rawValue: step.action) ?? .unknown
            note = step.note.nonEmpty
        }

        /// Creates a value, as for a test.
        public init(name: String, node: String? = nil, action: Action, note: String? = nil) {
            self.name = name
            self.node = node
            self.action = action
            self.note = note
        }
    }

    /// A setting that changes. The values are JSON, or `(secret)`.
    public struct Change: Sendable, Hashable {
        /// `APP` or `APP.SERVICE`.
        public var name: String
        /// The path in the app file, such as `resources.memory`.
        public var field: String
        /// nil if the field was not set.
        public var oldValue: String?
        /// nil if the field is no longer set.
        public var newValue: String?

        init(_ change: ApplicationFieldChange) {
            name = change.name
            field = change.field
            oldValue = change.oldValue.nonEmpty
            newValue = change.newValue.nonEmpty
        }

        /// Creates a value, as for a test.
        public init(name: String, field: String, oldValue: String? = nil, newValue: String? = nil) {
            self.name = name
            self.field = field
            self.oldValue = oldValue
            self.newValue = newValue
        }
    }

    /// Whether the app stays as it is. A deploy still runs its one-off services. A plan does not compare the values of secrets,
    /// or build images.
    public var isEmpty: Bool
    /// The steps, and then the replicas.
    public var steps: [Step]
    /// The changes to the services that exist before and after the command.
    public var changes: [Change]
    /// The risks, including those that have been accepted.
    public var risks: [DeployRisk]
    /// Warnings, such as a tag that has moved, or an earlier scale or stop that remains in effect.
    public var warnings: [String]
    /// For a rollback, or a deploy of earlier code: a sentence that says which data a newer version may have migrated; nil if there is no such risk.
    public var migrationRisk: String?
    /// The questions that would make the deploy fail. The plan leaves out the files that they are about.
    public var questions: [DeployQuestion]
    /// The images that the deploy would build. Their services may change even if the plan ``isEmpty``.
    public var builds: [String] = []

    package init(_ plan: ApplicationPlanResponse) {
        isEmpty = plan.unchanged
        steps = plan.steps.map { Step($0) }
        changes = plan.changes.map { Change($0) }
        risks = plan.downtime.map { DeployRisk(kind: .downtime, subject: $0.name, message: $0.reason) }
        risks += plan.publicPorts.map { DeployRisk(kind: .publicPort, subject: $0.name, message: $0.message) }
        risks += plan.closedPorts.map { DeployRisk(kind: .closedPort, subject: $0.name, message: $0.message) }
        risks += plan.splitData.map { DeployRisk(kind: .splitData, subject: $0.name, message: $0.message) }
        warnings = plan.warnings
        migrationRisk = plan.migrationRisk.nonEmpty
        questions = []
    }

    /// Creates a value, as for a test.
    public init(
        isEmpty: Bool,
        steps: [Step] = [],
        changes: [Change] = [],
        risks: [DeployRisk] = [],
        warnings: [String] = [],
        questions: [DeployQuestion] = []
    ) {
        self.isEmpty = isEmpty
        self.steps = steps
        self.changes = changes
        self.risks = risks
        self.warnings = warnings
        self.questions = questions
    }
}
