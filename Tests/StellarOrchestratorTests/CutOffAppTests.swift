import StellarCore
import StellarPlanning
import StellarSystem
import StellarTestKit
import Synchronization
import Testing

@testable import DaemonFakes
@testable import StellarAgent
@testable import StellarOrchestrator
@testable import StellarSimulator
@testable import StellarState

/// Deploys of an app whose only node is cut off.
@Suite(.timeLimit(.minutes(10)))
struct CutOffAppTests {
    private func app(_ version: String, services: [String] = ["web"]) -> App {
        var app = App(name: "shop-berlin")
        app.labels[Site.appLabel] = "berlin"
        app.services = services.map { name in
            var service = Service.sample(name, replicas: 1)
            service.image = "docker.io/library/\(name):\(version)"
            service.placementPreference = PlacementPreference(labels: [Site.nodeLabel: "berlin"])
            service.update.order = .stopFirst
            service.update.minHealthyTime = .milliseconds(100)
            service.update.progressDeadline = .seconds(2)
            return service
        }
        return app
    }

    private func tags(on node: FakeNodes.Member) -> [String] {
        node.host.containers.values.filter(\.isRunning).compactMap { ImageReference($0.service.image)?.tag }
    }

    @Test func theOldVersionRunsUntilTheImagesHaveArrived() async throws {
        try await FakeNodes.with(["n1", "n2"], labels: ["n2": [Site.nodeLabel: "berlin"]]) { nodes in
            let (hub, site) = (try nodes["n1"], try nodes["n2"])
            try await hub.apps.create(app("1")) { _ in }
            nodes.takeDown("n2")
            let error = await failure { try await hub.apps.create(app("2", services: ["web", "worker"])) { _ in } }
            #expect((error as? AppError)?.outcome == .waitingForNode, "\(String(describing: error))")

            site.host.state.withLock { $0.registryError = .unavailable }
            nodes.bringBack("n2")
            // Longer than the progress deadline.
            for _ in 0..<40 {
                try await nodes.exchangeAll()
                #expect(tags(on: site) == ["1"] && hub.reconciler.cache.current.apps["shop-berlin"]?.failure == nil)
                try await Task.sleep(for: .milliseconds(100))
            }
            site.host.state.withLock { $0.registryError = nil }
            try await eventually("the site has the new version") {
                try await nodes.exchangeAll()
                return tags(on: site) == ["2", "2"] && hub.reconciler.cache.current.apps["shop-berlin"]?.rollout == nil
            }
        }
    }

    /// Deploys version 1 with a volume and a secret, turns backups on, and cuts the site off.
    private func withOfflineSite(
        _ body: (_ nodes: FakeNodes, _ hub: FakeNodes.Member, _ site: FakeNodes.Member) async throws -> Void
    ) async throws {
        try await FakeNodes.with(["n1", "n2"], labels: ["n2": [Site.nodeLabel: "berlin"]]) { nodes in
            let (hub, site) = (try nodes["n1"], try nodes["n2"])
            _ = try await hub.apps.secrets.set("key", of: "shop-berlin", to: [1], replaces: true, by: .admin)
            try await hub.apps.create(till("1")) { _ in }
            let location = BackupLocation(url: "/mnt/backups", password: "secret", credentials: [:])
            try await hub.apps.context.store.write([
                Tables.backupSettings.put(BackupSettings(location: location, series: 1), at: .only)
            ])
            try await nodes.exchangeAll()
            nodes.takeDown("n2")
            try await body(nodes, hub, site)
        }
    }

    private func till(_ version: String, isBroken: Bool = false) -> App {
        var app = app(version)
        app.services[0].volumes = [Volume(name: "data", destination: "/data")]
        app.services[0].secrets = [SecretFile(name: "key")]
        if isBroken { app.services[0].process.env = ["BAD=1"] }
        return app
    }

    private func expectWaiting(_ command: AppCommand, at hub: FakeNodes.Member) async {
        let error = await failure { try await hub.apps.commands.run(command) { _ in } }
        #expect((error as? AppError)?.outcome == .waitingForNode, "\(String(describing: error))")
    }

    private func reconnect(_ nodes: FakeNodes) async throws -> DesiredApp? {
        nodes.bringBack("n2")
        let cache = try nodes["n1"].reconciler.cache
        try await eventually("the rollout has ended") {
            try await nodes.exchangeAll()
            return cache.current.apps["shop-berlin"]?.rollout == nil
        }
        return cache.current.apps["shop-berlin"]
    }

    @Test(arguments: [true, false]) func theBackupComesFirstWhenTheSiteIsBack(succeeds: Bool) async throws {
        try await withOfflineSite { nodes, hub, site in
            let seen = Mutex<[[String]]>([])
            for node in [hub, site] {
                node.apps.context.backUpApps {
                    seen.withLock { $0.append(tags(on: site)) }
                    guard succeeds else { throw StellarError(.unavailable, "nas.example is down") }
                    return "b1"
                }
            }
            // The second deploy has the image of the first, which has not run yet.
            await expectWaiting(.deploy(till("2")), at: hub)
            var again = till("2")
            again.services[0].process.env = ["A=1"]
            await expectWaiting(.deploy(again), at: hub)
            #expect(seen.withLock { $0.isEmpty })
            let starts = site.host.starts.count

            let desired = try await reconnect(nodes)
            #expect(Set(seen.withLock { $0 }) == [["1"]])
            #expect(tags(on: site) == [succeeds ? "2" : "1"] && desired?.deployBackup == (succeeds ? "b1" : nil))
            guard !succeeds else { return }
            let failure = try #require(desired?.failure)
            #expect(failure.ending == .rolledBack && site.host.starts.count == starts)
            #expect(failure.reason.contains("its backup failed") && !failure.reason.contains("nas.example"))
        }
    }

    @Test func aWaitingSecretThatAnotherCommandDisplacesIsReportedAsLost() async throws {
        try await withOfflineSite { nodes, hub, _ in
            let (context, name) = (hub.apps.context, "shop-berlin")
            let (before, start) = (try #require(context.cache.current.apps[name]), context.clock.unixSeconds)
            func set(_ value: UInt8) async throws {
                let change = try await hub.apps.secrets.set("key", of: name, to: [value], replaces: true, by: .admin)
                await expectWaiting(try #require(change), at: hub)
            }
            func lost() throws -> [String] {
                context.cache.refresh(name)
                let desired = try #require(context.cache.current.apps[name])
                return AppHistory(of: name, in: context.store).lost(in: desired).map(\.command)
            }
            try await eventually("the new value has a later time") { context.clock.unixSeconds > start }
            try await set(2)
            try expectEmpty(lost())
            // The site has restored or deployed its app meanwhile.
            try await context.store.write([Tables.apps.put(before, at: name)])
            try expectValue(lost()) { $0.count == 1 && $0[0].hasPrefix("set secret key") }
            try await set(2)
            try expectEmpty(lost())
        }
    }

    @Test(arguments: [true, false]) func aSecretFailsOnlyWithTheCommandThatSetsIt(isInherited: Bool) async throws {
        try await withOfflineSite { nodes, hub, site in
            site.host.badVariables = ["BAD=1"]
            if isInherited {
                let change = try await hub.apps.secrets.set(
                    "key",
                    of: "shop-berlin",
                    to: [2],
                    replaces: true,
                    by: .admin
                )
                await expectWaiting(try #require(change), at: hub)
            }
            for version in ["2", "3"] {
                var request = ChangeRequest(.deploy(till(version, isBroken: true)), by: .admin)
                request.backsUp = false
                request.secrets.values = ["key": [2]]
                _ = await failure { try await hub.apps.commands.run(request) { _ in } }
            }
            try await expectEqual(reconnect(nodes)?.failure?.ending, .rolledBack)
            let values = site.host.containers.values.filter(\.isRunning).map {
                hub.apps.context.store.secret(
                    "key",
                    version: $0.service.secretVersions["key"] ?? "",
                    of: "shop-berlin"
                )
            }
            expectEqual(tags(on: site), ["1"])
            expectEqual(values.map { $0?.bytes }, [[isInherited ? 2 : 1]])
        }
    }
}
