import StellarCore
import StellarPlanning
import StellarSystem
import StellarTestKit
import Testing

@testable import DaemonFakes
@testable import StellarOrchestrator
@testable import StellarSimulator
@testable import StellarState

/// The steps of a command before its commit.
@Suite(.timeLimit(.minutes(5))) struct CommandPreparationTests {
    private let app = App.sample("demo", [.sample("web")])

    @Test func aPlannerSeesOnlyItsSnapshot() async throws {
        try await FakeNodes.with(["n1"]) { nodes in
            let apps = try nodes["n1"].apps
            var request = ChangeRequest(.deploy(app))
            request.expectedVersion = 0
            let earlier = ChangePlanner(request, apps.context)
            try await apps.create(app) { _ in }

            let placement = await apps.context.scheduler.input(for: "demo")
            let plan = try earlier.plan(digests: [:], placement)
            #expect(plan.before == nil && plan.after != nil)
            let error = #expect(throws: AppError.self) { try ChangePlanner(request, apps.context).recheck(plan) }
            #expect(error?.code == .aborted)
        }
    }

    @Test func aDryRunPlansWhatTheRealRunCommits() async throws {
        try await FakeNodes.with(["n1", "n2"]) { nodes in
            let apps = try nodes["n1"].apps
            let commands: [AppCommand] = [
                .deploy(.sample("demo", [.sample("web"), .sample("db")])), .scale("demo.web", replicas: 3),
                .delete("demo.web.1"), .stop("demo.db"), .start("demo.db"), .delete("demo.db"), .delete("demo"),
            ]
            for command in commands {
                let before = apps.context.cache.current.versions["demo"]
                let plan = try await apps.commands.dryRun(ChangeRequest(command))
                #expect(apps.context.cache.current.versions["demo"] == before)
                try await apps.commands.run(command) { _ in }
                let committed = apps.context.cache.current.apps["demo"]
                #expect(plan.after?.assignment == committed?.assignment, "\(command)")
                #expect(plan.after?.pinned == committed?.pinned, "\(command)")
            }
        }
    }

    @Test func aCommandThatIsPastItsTurnHoldsUpNoOther() async throws {
        let queue = CommandQueue()
        let first = queue.add(ChangeRequest(.deploy(app)))
        try await queue.run(first) { try queue.begin(first) }
        let second = queue.add(ChangeRequest(.deploy(app)))
        #expect(queue.commands(before: second).isEmpty)

        // A cancellation that comes too late must not end the steps of the next command.
        let result = try await queue.run(second) {
            try queue.begin(second)
            queue.cancel(first, because: "superseded")
            return try await queue.slowSteps.run("demo", isEndedAs: "ended") { "pulled" }
        }
        #expect(result == "pulled")
        queue.remove(second)
        #expect(queue.hasCommand(for: "demo"))
        queue.remove(first)
        #expect(!queue.hasCommand(for: "demo"))
    }
}
