import StellarCore
import StellarStore
import Testing

@testable import StellarOrchestrator
@testable import StellarPlanning
@testable import StellarState

struct AddedRestrictionTests {
    /// - Parameter routes: The users of each host name and path.
    private func app(_ routes: [String: [String: String]]) -> App {
        var service = Service(name: "web", image: "web", replicas: 0)
        service.endpoints = routes.sorted { $0.key < $1.key }.map { url, users in
            var http = Endpoint.HTTP()
            http.users = users
            http.path = String(url.drop { $0 != "/" })
            return Endpoint(
                service: "http",
                protocol: .http,
                host: String(url.prefix { $0 != "/" }),
                port: 80,
                http: http
            )
        }
        return App(name: "shop", services: [service])
    }

    @Test func aRestrictionIsAddedIfTheOldRouteLetsMoreVisitorsIn() {
        let (me, both) = (["me": "1"], ["me": "1", "you": "2"])
        let cases: [(old: [String: [String: String]], new: [String: [String: String]], isAdded: Bool)] = [
            (["a.com": [:]], ["a.com": me], true),
            (["a.com": me], ["a.com": ["me": "3"]], true),
            (["a.com": both], ["a.com": me], true),
            (["a.com": [:]], ["a.com": [:], "a.com/admin": me], true),
            (["*.a.com": [:]], ["*.a.com": [:], "b.a.com": me], true),
            (["a.com": [:]], ["b.com": me], true),
            (["a.com": [:]], ["a.internal": [:]], true),
            (["a.internal": [:]], ["b.internal": [:]], false),
            (["a.com": me], ["a.com": me], false),
            (["a.com": me], ["a.com": both], false),
            (["a.com": me], ["a.com": [:]], false),
            (["a.com": [:]], ["a.com": [:], "b.com": me], false),
        ]
        for (old, new, isAdded) in cases {
            #expect(app(new).restrictsAccess(beyond: app(old)) == isAdded, "\(old) to \(new)")
        }
    }

    @Test func aRollbackNamesWhatItOpens() throws {
        let closed = app(["a.com": ["me": "1"]])
        func warnings(returningTo old: App) -> [String] {
            let states = [closed, old].map { DesiredApp(app: $0, assignment: Assignment(), createdAt: 0) }
            return AppCommand.rollback(states[1].release).warnings(from: states[0], to: states[1])
                .map { $0.replacing("in the earlier version of shop, ", with: "") }
        }
        var published = closed
        published.services[0].ports = [try PublishedPort.parse("8081:80")]
        #expect(warnings(returningTo: closed) == [])
        #expect(warnings(returningTo: app(["a.com": [:]])) == ["a.com has no password"])
        #expect(
            warnings(returningTo: app(["a.com": ["me": "0"]])) == ["a.com admits other visitors than today's password"]
        )
        #expect(warnings(returningTo: published) == ["port 8081 of web bypasses the password of a.com"])
    }

    @Test func aRollbackToAnotherHostNameSaysWhatItOpens() {
        let me = ["me": "1"]
        let isPublic = "web has the public host name a.com, while today's a.internal is private"
        let cases: [(today: [String: [String: String]], earlier: [String: [String: String]], warning: String?)] = [
            (["a.internal": [:]], ["a.com": [:]], isPublic),
            (["a.internal": [:]], ["a.internal": [:], "a.com": [:]], isPublic),
            (["a.internal": [:], "b.com": [:]], ["a.com": [:], "b.com": [:]], isPublic),
            (["b.com": me], ["a.com": [:]], "a.com has no password"),
            (["b.com": me], ["a.com": me], nil),
            (["a.internal": [:]], ["b.internal": [:]], nil),
            (["a.com": [:]], ["a.internal": [:]], nil),
            (["a.internal": [:], "a.com": [:]], ["a.com": [:]], nil),
            (["a.internal": [:], "b.com": [:]], ["a.internal": [:], "a.com": [:], "b.com": [:]], nil),
            ([:], ["a.com": [:]], nil),
        ]
        for (today, earlier, warning) in cases {
            let states = [today, earlier].map { DesiredApp(app: app($0), assignment: Assignment(), createdAt: 0) }
            let warnings = AppCommand.rollback(states[1].release).warnings(from: states[0], to: states[1])
            #expect(
                warnings == warning.map { ["in the earlier version of shop, \($0)"] } ?? [],
                "\(today) to \(earlier)"
            )
            #expect(AppCommand.deploy(states[1].app).warnings(from: states[0], to: states[1]).isEmpty)
        }
    }

    @Test func aNodeThatFailedLaterHasTheRestriction() {
        func hasReceived(lastSeen: Int64, acknowledged: UInt64?, status: NodeView.Status = .dead) -> Bool {
            var node = NodeView.unknown("far")
            node.status = status
            node.lastSeen = .seconds(1000 - lastSeen)
            let stamp = acknowledged.map { StoreStamp(milliseconds: $0 * 1000) }
            return RestrictionCheck.hasReceived(changeAt: 500_000, node, acknowledged: stamp, now: 1_000_000)
        }
        #expect(!hasReceived(lastSeen: 490, acknowledged: 510))
        #expect(!hasReceived(lastSeen: 510, acknowledged: 490))
        #expect(!hasReceived(lastSeen: 1000, acknowledged: nil, status: .unknown))
        #expect(hasReceived(lastSeen: 510, acknowledged: 505))
        #expect(hasReceived(lastSeen: 600, acknowledged: nil))
    }

    @Test func theNextDeployStartsToCheckContainersAndSaysSo() throws {
        let spec = app(["shop.test": [:]])
        let upgraded = DesiredApp(app: spec, assignment: Assignment(), createdAt: 1)
        func plan(_ command: AppCommand, from state: DesiredApp?) throws -> ChangePlan {
            let inputs = AppCommand.Inputs(
                digests: [:],
                placement: PlacementInput(nodes: []),
                now: 2,
                isRestricted: false
            )
            return try ChangePlan(for: command, from: state, with: inputs) { _ in nil }
        }
        let deploy = try plan(.deploy(spec), from: upgraded)
        #expect(deploy.first?.release.checksContainers == true)
        #expect(deploy.warnings.count { $0.contains("shares a network") } == 1)
        for (command, state, checks) in [
            (AppCommand.rollback(upgraded.release), upgraded, false), (.rollback(upgraded.release), deploy.after, true),
            (.deploy(spec), deploy.after, true), (.deploy(spec), nil, true),
        ] as [(AppCommand, DesiredApp?, Bool)] {
            let result = try plan(command, from: state)
            #expect(result.first?.release.checksContainers == checks && result.warnings.isEmpty)
        }
    }
}
