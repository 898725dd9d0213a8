import StellarRPC
import SwiftProtobuf

private typealias Application = StellarMethods.Application
private typealias Jobs = StellarMethods.Jobs
private typealias Replicas = StellarMethods.Replicas
private typealias Secrets = StellarMethods.Secrets

extension MethodRule {
    /// Apps, and their replicas, jobs and secrets.
    static let appRules: [MethodRule] = application + replicas + jobs + secrets

    private static let application: [MethodRule] = [
        MethodRule(Application.list, .role(.view), .reads, scope: .open, filter: .apps, flags: [.readsAppState]),
        MethodRule(
            Application.get,
            .role(.view),
            .reads,
            scope: .app(\ApplicationGetRequest.name),
            flags: [.readsAppState]
        ),
        MethodRule(
            Application.history,
            .role(.view),
            .reads,
            scope: .app(\ApplicationHistoryRequest.name),
            flags: [.readsAppState]
        ),
        MethodRule(
            Application.why,
            .role(.view),
            .reads,
            scope: .app(\ApplicationWhyRequest.name),
            flags: [.readsAppState]
        ),
        MethodRule(
            Application.plan,
            .role(.deploy),
            .reads,
            scope: .apps(\ApplicationPlanRequest.targets),
            filter: .plan,
            flags: [.preparesChange]
        ),
        MethodRule(
            Application.create,
            .role(.deploy),
            .changesWithoutEvent,
            subject: .of(\ApplicationCreateRequest.name),
            scope: .subject
        ),
        MethodRule(
            Application.delete,
            .role(.deploy),
            .changesWithoutEvent,
            subject: .of(\ApplicationDeleteRequest.name),
            scope: .subject,
            flags: [.freesSpace]
        ),
        MethodRule(
            Application.restart,
            .role(.deploy),
            .changesWithoutEvent,
            subject: .of(\ApplicationRestartRequest.name),
            scope: .subject
        ),
        MethodRule(
            Application.scale,
            .role(.deploy),
            .changesWithoutEvent,
            subject: .of(\ApplicationScaleRequest.name),
            scope: .subject
        ),
        MethodRule(
            Application.stop,
            .role(.deploy),
            .changesWithoutEvent,
            subject: .of(\ApplicationStopRequest.name),
            scope: .subject,
            flags: [.freesSpace]
        ),
        MethodRule(
            Application.start,
            .role(.deploy),
            .changesWithoutEvent,
            subject: .of(\ApplicationStartRequest.name),
            scope: .subject
        ),
        MethodRule(
            Application.rollback,
            .role(.deploy),
            .changesWithoutEvent,
            subject: .of(\ApplicationRollbackRequest.name),
            scope: .subject
        ),
        MethodRule(
            Application.rebalance,
            .role(.admin),
            .changesWithoutEvent,
            subject: .of(\ApplicationRebalanceRequest.name)
        ),
    ]

    private static let replicas: [MethodRule] = [
        MethodRule(
            Replicas.logs,
            .role(.view),
            .reads,
            scope: .apps(\ReplicaLogsRequest.names),
            flags: [.bulk, .oftenIdle]
        ),
        MethodRule(Replicas.events, .role(.view), .reads, scope: .apps(\ReplicaLogsRequest.names)),
        MethodRule(Replicas.usage, .role(.view), .reads, scope: .open, filter: .usage),
        MethodRule(
            Replicas.exec,
            .role(.deploy),
            .changesWithoutEvent,
            subject: .of { (start: ReplicaExecStart) in start.image.isEmpty ? start.target : start.image },
            scope: .apps { (start: ReplicaExecStart) in start.image.isEmpty ? [start.target] : [] },
            flags: [.bulk]
        ),
        MethodRule(
            Replicas.forward,
            .role(.deploy),
            .changesWithoutEvent,
            subject: .of { (start: ReplicaForwardStart) in "\(start.name):\(start.port)" },
            scope: .app(\ReplicaForwardStart.name),
            flags: [.bulk]
        ),
    ]

    private static let jobs: [MethodRule] = [
        MethodRule(Jobs.list, .role(.view), .reads, scope: .open, flags: [.readsAppState]),
        MethodRule(Jobs.logs, .role(.view), .reads, scope: .app(\JobsLogsRequest.name), flags: [.bulk, .oftenIdle]),
        MethodRule(
            Jobs.start,
            .role(.deploy),
            .changes("started job"),
            subject: .of(\JobsStartRequest.name),
            scope: .subject
        ),
    ]

    private static let secrets: [MethodRule] = [
        MethodRule(Secrets.list, .role(.view), .reads, scope: .open, flags: [.readsAppState]),
        MethodRule(
            Secrets.set,
            .role(.deploy),
            .changes("set secret"),
            subject: .of(\SecretsSetRequest.name),
            scope: .app(\SecretsSetRequest.name.appPart)
        ),
        MethodRule(
            Secrets.delete,
            .role(.deploy),
            .changes("deleted secret"),
            subject: .of(\SecretsDeleteRequest.name),
            scope: .app(\SecretsDeleteRequest.name.appPart)
        ),
    ]
}

extension ApplicationPlanRequest {
    fileprivate var targets: [String] {
        let names: [String?] = [
            hasCreate ? create.name : nil, hasScale ? scale.name : nil, hasDelete ? delete.name : nil,
            hasRollback ? rollback.name : nil,
        ]
        return names.compactMap(\.self)
    }
}

extension ResponseFilter {
    fileprivate static let apps: ResponseFilter = .init { (list: inout ApplicationListResponse, login) in
        list.applications.removeAll { !login.covers(name: $0.name) }
    }

    fileprivate static let plan: ResponseFilter = .init { (plan: inout ApplicationPlanResponse, login) in
        plan.publicPorts.removeAll { !login.covers(name: $0.name) }
        plan.closedPorts.removeAll { !login.covers(name: $0.name) }
    }

    fileprivate static let usage: ResponseFilter = .init { (usage: inout ReplicaUsageResponse, login) in
        usage.replicas.removeAll { !login.covers(name: $0.replica) }
    }
}
