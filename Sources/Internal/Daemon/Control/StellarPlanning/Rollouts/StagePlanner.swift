package import StellarCore

import struct StellarStore.StoreStamp

/// Moves the stages of a rollout forward. It is a pure function of the stored state and the reports of the nodes.
package struct StagePlanner {
    package enum Verdict: Sendable, Hashable {
        /// Nothing can happen yet. The value has a progress message for each waiting service.
        case wait([String: String])
        /// The stages have changed. `finished` lists the runs that succeeded.
        case advance(DesiredApp, finished: [JobRun])
        case failed(service: String, reason: String, output: [String])
    }

    /// The app's runs on all nodes.
    package var runs: [JobRun]
    var available: Set<String>
    /// The status of a replica; nil if its node is unreachable or has not reported it.
    var status: (ContainerID) -> ReplicaStatus?
    /// Makes the ids of new requests unique.
    var nonce: String

    package init(
        runs: [JobRun],
        available: Set<String>,
        status: @escaping (ContainerID) -> ReplicaStatus?,
        nonce: String
    ) {
        self.runs = runs
        self.available = available
        self.status = status
        self.nonce = nonce
    }

    /// The start of the ID of each run that this command requests.
    private var requestPrefix: String { "\(nonce) " }

    package func verdict(_ desired: DesiredApp) -> Verdict {
        var next = desired
        var finished: [JobRun] = []
        var messages: [String: String] = [:]
        for (name, var stage) in (desired.rollout?.stages ?? [:]).sorted(by: { $0.key < $1.key }) {
            if !stage.steps.isEmpty, desired.app.service(named: name)?.replicas == 0 {
                let reason = "it was stopped before \(desired.describeStep(of: name)) had succeeded"
                return .failed(service: name, reason: reason, output: [])
            } else if let request = stage.run {
                // If the rollout had two drivers during a partition, there may be two runs. One success is enough.
                let answers = runs.filter { $0.request == request.id }
                let step = desired.describeStep(of: name)
                if let run = answers.first(where: { $0.state == .succeeded }) {
                    finished.append(run)
                    stage.steps = Array(stage.steps.dropFirst())
                    stage.run = nil
                } else if let run = answers.first(where: { $0.state == .failed }) {
                    // A stop cancelled the run of an earlier command, so this command requests a run of its own.
                    guard run.wasCancelled, !request.id.hasPrefix(requestPrefix) else {
                        return .failed(service: name, reason: "\(step) \(run.reason)", output: run.output)
                    }
                    stage.run = nil
                } else if !available.contains(request.node) {
                    messages[name] =
                        "waiting for node \(request.node), which was asked to run \(step) and is unreachable"
                } else {
                    let attempt = answers.first.map { $0.attempt > 1 ? " (attempt \($0.attempt))" : "" }
                    messages[name] = attempt.map { "running \(step)\($0)" } ?? "starting \(step)"
                }
                next.rollout?.stages[name] = stage
            } else if let obstacle = desired.obstacle(to: name, status: status) {
                messages[name] = obstacle
            } else if let step = stage.steps.first {
                let replicas = desired.assignment.entries.filter { $0.slot.service == name }
                if let (replica, node) = replicas.first(where: { available.contains($0.node) }) {
                    next.rollout?.stages[name]?.run = .init(
                        id: "\(requestPrefix)\(name) \(step)",
                        replica: replica,
                        node: node
                    )
                } else {
                    let node = replicas.first.map { "node \($0.node)" } ?? "a node"
                    messages[name] = "waiting for \(node) to run \(desired.describeStep(of: name))"
                }
            } else {
                next.rollout?.stages[name] = nil
            }
        }
        return next == desired ? .wait(messages) : .advance(next, finished: finished)
    }

    /// Whether a run that the rollout waits for is in progress on a reachable node. Such a run has its own time limit.
    package func isBusy(_ desired: DesiredApp) -> Bool {
        runs.contains { run in
            run.state == .running && available.contains(run.node)
                && desired.rollout?.stages[run.replica.service]?.run != nil
        }
    }
}
