import StellarAPI
import StellarCore
import StellarRPC
import StellarRPCProtobuf
import StellarTestKit
import SwiftProtobuf
import Synchronization
import Testing

@testable import ClientFakes
@testable import StellarClient

/// The node fails while it deploys version 2.
@Suite(.timeLimit(.minutes(5)))
struct DeployFollowerTests {
    /// The cluster's state after the rolling update, and the outcome that the client must report.
    struct Ending: Sendable {
        var outcome: String
        /// The IDs in the history, oldest first.
        var history = ["old", "ours"]
        var current: UInt32 = 2
        var failure: ApplicationResult.Outcome?
        var isWaiting = false
        var replica = "running"
        var node = "alive"
        /// The endpoint that the deploy gives the app, which has been served at shop.example.com without a password.
        var host = "shop.example.com"
        var hasPassword = false

        var spec: App {
            var http = Endpoint.HTTP()
            if hasPassword { http.users = ["me": "hash"] }
            var service = Service(name: "web", image: "web")
            service.endpoints = [Endpoint(service: "http", protocol: .http, host: host, port: 80, http: http)]
            return App(name: "shop", services: [service])
        }

        var versions: [ApplicationVersion] {
            history.enumerated().reversed().map { index, id in
                var version = ApplicationVersion()
                version.number = UInt32(index + 1)
                version.id = id
                if id == "ours", failure != nil { version.failure = "web exited" }
                return version
            }
        }

        var app: ApplicationApp {
            var service = RuntimeReplica()
            service.name = "shop.web.0"
            service.status.state = replica
            service.status.nodeStatus = node
            var app = ApplicationApp()
            app.version = current
            app.replicas = [service]
            app.updating = isWaiting
            app.waitingForNode = isWaiting
            if let failure {
                app.failure.outcome = failure
                app.failure.reason = "web exited"
            }
            return app
        }
    }

    @Test(arguments: [
        Ending(outcome: "version 2"),
        Ending(outcome: "version 2", host: "store.example.com"),
        Ending(outcome: "waiting_for_node", hasPassword: true),
        Ending(outcome: "waiting_for_node", host: "shop.internal"),
        Ending(outcome: "rolled_back", current: 1, failure: .rolledBack),
        Ending(outcome: "stopped", failure: .stopped, node: "dead"),
        Ending(outcome: "waiting_for_node", isWaiting: true, node: "dead"),
        Ending(outcome: "lost", current: 1, failure: .rolledBack, isWaiting: true, node: "dead"),
        Ending(outcome: "superseded", history: ["old", "ours", "theirs"], current: 3),
        Ending(outcome: "lost", history: ["old"], current: 1),
        Ending(outcome: "lost", history: ["old", "theirs"]),
        Ending(outcome: "lost", current: 1),
        Ending(outcome: "lost", replica: "restarting"),
        Ending(outcome: "lost", node: "dead"),
    ])
    func reportsTheOutcomeWithoutDeployingAgain(ending: Ending) async throws {
        try await ScriptedDaemon.with { daemon in
            [
                daemon.streaming(StellarMethods.Application.create, ApplicationCreateRequest.self) { writer in
                    try await writer.send(ApplicationProgress.with { $0.version = "new" })
                    throw RPCError(.unavailable, "lost")
                },
                daemon.unary(StellarMethods.Application.history) { (_: ApplicationHistoryRequest) in
                    let state = daemon.statusQueries == 0 ? Ending(outcome: "") : ending
                    return ApplicationHistoryResponse.with { $0.versions = state.versions }
                },
                daemon.unary(StellarMethods.Application.get) { (_: ApplicationGetRequest) in
                    var response = ApplicationGetResponse()
                    response.application = daemon.statusQueries < 3 ? .with { $0.updating = true } : ending.app
                    response.application.definition = ApplicationCreateRequest(AppSpec(Ending(outcome: "").spec))
                    return response
                },
            ]
        } _: { address, daemon in
            let outcome: String
            do {
                let result = try await ClusterClient.withClient(to: .address(address)) { client in
                    let options = DeployOptions(acceptedRisks: [.removedHost])
                    let follower = try await client.prepare(app: ending.spec, options: options)
                        .follower(clock: SkippingClock())
                    return try await follower.run(ApplicationCreateRequest()) { _ in }
                }
                outcome = "version \(result.version)"
            } catch let error as DeployError {
                outcome = error.outcome.rawValue
            } catch let error as StellarError {
                outcome = error.message
            }
            #expect(outcome == ending.outcome)
            // Two queries find the update running. An outcome that may change is then queried each second, for 30 seconds.
            let queries = ["lost", "waiting_for_node"].contains(ending.outcome) ? 33 : 3
            #expect(daemon.calls(of: "Create") == 1 && daemon.statusQueries == queries, "\(daemon.requests)")
        }
    }
}

/// A clock that jumps to the end of each sleep, and otherwise stands still.
private final class SkippingClock: Clock {
    private let time = Mutex(ContinuousClock.now)

    var now: ContinuousClock.Instant { time.withLock { $0 } }
    var minimumResolution: Swift.Duration { .zero }

    func sleep(until deadline: ContinuousClock.Instant, tolerance: Swift.Duration?) { time.withLock { $0 = deadline } }
}

extension ScriptedDaemon {
    fileprivate func calls(of method: String) -> Int { requests.count { $0.hasPrefix(method) } }

    /// Not counting the one that prepares the deploy.
    fileprivate var statusQueries: Int { calls(of: "Get") - 1 }
}
