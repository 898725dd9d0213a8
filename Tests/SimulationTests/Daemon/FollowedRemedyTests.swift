import StellarCore
import StellarTestKit
import Testing

@testable import StellarSimulator

/// After a mishap, an operator follows each remedy that is shown, and then each second one. No remedy may be refused, lose a
/// row without asking, or take down a site that was serving.
@Suite(.tags(.full)) struct FollowedRemedyTests {
    @Test func afterAFailedDeploy() async throws {
        let defects: KeyValuePairs<Shape, [Defect]> = [
            .stateless: [.answers500, .pauses], .sharedVolume: [.answers500, .pauses], .stopFirst: [.otherFails],
            .registryImage: [.neverStarts, .crashes, .answers500, .otherFails],
            .migrationJob: [.pauses, .jobFails, .oneWay500, .oneWayOther],
        ]
        let cases = defects.flatMap { shape, defects in defects.map { (shape, Mishap.fails($0)) } }
        try await check(cases, reaching: ["rollback shop --with-data", "backups restore shop --undo"])
    }

    @Test func afterAFailedFirstDeploy() async throws {
        try await check(
            [(.stateless, .failsFirst(.neverStarts)), (.registryImage, .failsFirst(.otherFails))],
            reaching: ["rm shop"]
        )
    }

    @Test func withOverrides() async throws {
        try await check([(.sharedVolume, .failsWithOverrides)], reaching: ["start shop", "scale shop.web 1"])
    }

    @Test func whileADeployWaitsForANode() async throws {
        try await check([(.migrationJob, .workerIsOff), (.sharedVolume, .volumeIsOff)], reaching: ["rollback shop"])
    }

    @Test func afterARefusalDuringARollout() async throws {
        let restore = Mishap.refuses(Remedy("backups", "restore", "shop.uploads"))
        try await check(
            [
                (.sharedVolume, restore), (.registryImage, restore),
                (.sharedVolume, .refuses(Remedy("deploy", "worker"))),
            ],
            reaching: ["rollback shop", "deploy"]
        )
    }

    /// - Parameter expected: remedies that some case must show, so that the test cannot pass by following nothing.
    private func check(_ cases: [(Shape, Mishap)], reaching expected: Set<String>) async throws {
        var missing = expected
        for (shape, mishap) in cases {
            var choices = [0, 0]
            while true {
                let result = try await ClusterSimulation.inOwnThread { [choices] directory in
                    let cluster = ClusterSimulation(seed: 1, directory: directory)
                    defer { cluster.end() }
                    return RemedyChain(Trial(cluster, shape), mishap).run(choices)
                }
                missing.subtract(result.offers.joined().map { $0.arguments.joined(separator: " ") })
                if let problem = result.problem { Issue.record("\(shape), \(mishap): \(problem)") }
                let counts = result.offers.map(\.count) + [0, 0]
                choices = choices[1] + 1 < counts[1] ? [choices[0], choices[1] + 1] : [choices[0] + 1, 0]
                if choices[0] >= counts[0] { break }
            }
        }
        #expect(missing.isEmpty, "no message has recommended these commands")
    }
}

/// What happens to the deploy of version 2.
private enum Mishap {
    case fails(Defect)
    /// There is no version 1.
    case failsFirst(Defect)
    /// It is rolled back while `web` is scaled and `worker` is stopped.
    case failsWithOverrides
    /// The version is good, but the node of the worker, or that of the volume, is off.
    case workerIsOff, volumeIsOff
    /// The version is good, and this command is refused during its rollout.
    case refuses(Remedy)
}

/// One run: a mishap, and the remedies that the operator chooses after it.
private struct RemedyChain {
    private typealias Violation = OperatorTerminal.Violation

    private static let volumes = ["data", "uploads"]
    /// Longer than a crashing process lives.
    private static let watchTime = Duration.seconds(11)

    private let trial: Trial
    private let mishap: Mishap
    private var cluster: ClusterSimulation { trial.cluster }

    init(_ trial: Trial, _ mishap: Mishap) {
        self.trial = trial
        self.mishap = mishap
    }

    /// - Parameter choices: for each step, the index of the remedy to follow.
    /// - Returns: the remedies that were offered at each step, and the first broken rule with its history.
    func run(_ choices: [Int]) -> (offers: [[Remedy]], problem: String?) {
        var offers: [[Remedy]] = []
        do {
            var (outcome, isServing) = try begin()
            var wasServing = isServing
            for (step, choice) in choices.enumerated() {
                offers.append(try remedies(after: outcome))
                guard choice < offers[step].count else { break }
                let remedy = offers[step][choice]
                // An undo promises the state before the restore, even if that was broken.
                let mustServe =
                    remedy.arguments.contains("--undo")
                    ? wasServing : isServing && !["rm", "stop"].contains(remedy.arguments[0])
                for volume in Self.volumes { trial.write(100 + step, to: volume) }
                let acknowledged = rows
                outcome = try follow(remedy)
                guard !outcome.isRefused else { throw Violation(text: "\(remedy) was refused") }
                (wasServing, isServing) = (isServing, serves(after: .seconds(10), for: Self.watchTime))
                let lost = acknowledged.subtracting(rows).sorted()
                guard lost.isEmpty || outcome.wasAsked else { throw Violation(text: "\(remedy) lost \(lost) unasked") }
                guard isServing || !mustServe else { throw Violation(text: "\(remedy) took the site down") }
            }
            if let violation = cluster.ledger.violations.first { throw Violation(text: violation.description) }
            return (offers, nil)
        } catch {
            let text = (error as? Violation)?.text ?? "\(error)"
            return (offers, ([text] + trial.terminal.history).joined(separator: "\n  "))
        }
    }

    /// Brings about the mishap, and returns the outcome of the command that fails.
    private func begin() throws -> (RemedyInterpreter.Outcome, isServing: Bool) {
        if case .failsFirst = mishap { trial.startCluster() } else { try trial.prepare(app(1)) }
        var defect: Defect?
        switch mishap {
        case .fails(let own), .failsFirst(let own): defect = own
        case .failsWithOverrides:
            defect = .answers500
            for command in [Remedy("scale", "shop.web", 2), Remedy("stop", "shop.worker")] { _ = try follow(command) }
        case .workerIsOff, .volumeIsOff:
            cluster.powerOff(1)
            cluster.run(for: .seconds(40))
        case .refuses(let command):
            var slow = app(2)
            for index in slow.services.indices { slow.services[index].update.minHealthyTime = .seconds(30) }
            cluster.command(seconds: 0) { [slow] in try await $0.create(slow) { _ in } }
            let isServing = serves(after: .seconds(15), for: .seconds(1))
            let outcome = try follow(command)
            guard outcome.isRefused else { throw Violation(text: "the test needs \(command) to be refused") }
            return (outcome, isServing)
        }
        let outcome = try RemedyInterpreter.follow(Remedy("deploy"), in: app(2, defect), at: trial.terminal)
        guard outcome.error != nil else { throw Violation(text: "the test needs the deploy to fail") }
        return (outcome, serves(after: .seconds(5), for: Self.watchTime))
    }

    private func app(_ version: Int, _ defect: Defect? = nil) -> App {
        var app = trial.shape.app(version, defect)
        for (index, service) in app.services.enumerated() {
            if case .workerIsOff = mishap { app.services[index].node = service.name == "worker" ? "n1" : "n0" }
            if case .volumeIsOff = mishap { app.services[index].node = "n1" }
        }
        return app
    }

    /// By now, the project has the fixed version.
    private func follow(_ remedy: Remedy) throws -> RemedyInterpreter.Outcome {
        try RemedyInterpreter.follow(remedy, in: app(3), at: trial.terminal)
    }

    /// The remedies that change something, from a command's output and from `why`. The others are followed at once.
    private func remedies(after outcome: RemedyInterpreter.Outcome) throws -> [Remedy] {
        var (unread, seen) = (outcome.remedies + [Remedy("why", "shop")], [Remedy]())
        while !unread.isEmpty {
            let remedy = unread.removeFirst()
            guard !seen.contains(remedy) else { continue }
            seen.append(remedy)
            guard RemedyInterpreter.isInert(remedy) else { continue }
            let output = try follow(remedy)
            guard !output.isRefused else { throw Violation(text: "\(remedy) was refused") }
            unread += output.remedies
        }
        return seen.filter { !RemedyInterpreter.isInert($0) }
    }

    /// Whether every visit gets a good answer.
    private func serves(after delay: Duration, for duration: Duration) -> Bool {
        cluster.run(for: delay)
        trial.answers = []
        cluster.run(for: duration)
        trial.terminal.history.append("(visitors get \(trial.answers.sorted()), and the rows are \(rows.sorted()))")
        return trial.answers.isSubset(of: ["v1", "v2", "v3"])
    }

    private var rows: Set<String> {
        Set(Self.volumes.flatMap { volume in trial.rows(of: volume).filter { $0 > 0 }.map { "\(volume) \($0)" } })
    }
}
