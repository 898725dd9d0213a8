import StellarAPI
import StellarCore
import StellarState
import StellarStore
import StellarTestKit
import Testing

@testable import StellarBackup
@testable import StellarPlanning

@Suite struct RestorePlanTests {
    private static let dump = #""backup": {"dump": "save", "restore": ["load"]}"#

    private static func dump(replacing volume: String) -> String {
        #""backup": {"dump": "save", "restore": ["load"], "replaces": ["\#(volume)"]}"#
    }

    /// The app `shop` on the nodes a and b, with data in all volumes. Its services are named s0, s1 and so on.
    private func shop(_ services: String...) throws -> DesiredApp {
        let list = services.enumerated().map { #"{"name": "s\#($0)", "image": "i\#($0)", \#($1)}"# }.joined(
            separator: ","
        )
        let app = try AppFile.parse(#"{"name": "shop", "services": [\#(list)]}"#)
        var desired = DesiredApp(
            app: app,
            assignment: try Placement.assign(app, to: [Node(id: "a"), Node(id: "b")]),
            createdAt: 1
        )
        let claims = desired.claimNewVolumes(includingDeleted: true) { _ in nil }
        desired.volumes.add(claims.map { $0.next(on: $0.node ?? "") })
        return desired
    }

    private func backup(_ desired: DesiredApp) -> [String] {
        let plan = BackupPlan(of: desired, volumes: desired.volumes)
        return plan.volumeGroups.map { $0.map(\.description).joined(separator: "+") }
            + plan.dumps.map { "dump \($0.replica)" }
    }

    private func restore(
        _ desired: DesiredApp,
        as name: String = "shop",
        finished: Set<String> = [],
        isRehearsal: Bool = false,
        on nodes: [Node] = [Node(id: "new")]
    ) throws -> RestorePlan {
        let backup = BackupPlan(of: desired, volumes: desired.volumes)
        var saved = SavedApp(desired: desired, finished: finished)
        saved.volumes = backup.volumeGroups.joined().compactMap(desired.volumes.primary).map {
            SavedVolume(status: VolumeStatus(claim: $0, role: .primary, createdAt: 0), snapshot: "", size: 1)
        }
        saved.dumps = backup.dumps.map {
            SavedDump(
                replica: $0.replica,
                snapshot: "",
                size: 0,
                commands: .init(dump: [], restore: [], replaces: $0.replaces?.map(\.name)),
                ports: [],
                replaces: $0.replaces ?? []
            )
        }
        var input = PlacementInput(nodes: nodes)
        input.hostPaths.contents = ["new": [:]]
        var plan = RestorePlan(for: name, attempt: 1, input: input)
        try plan.add(saved, replacing: nil, intact: [], isRehearsal: isRehearsal)
        return plan
    }

    @Test(arguments: [("a", false), ("door", true)])
    func knowsWhichPortsWerePrivate(publicNode: String, wasPrivate: Bool) throws {
        let changes = [
            Tables.apps.put(
                try shop(#""node": "a", "ports": [{"port": "81:80"}]"#, #""ports": ["82:80"]"#),
                at: "shop"
            ),
            Tables.nodeAddresses.put(NodeAddresses(public: ["203.0.113.1"], apiPort: 9000), at: publicNode),
            Tables.nodeGroups.put(NodeGroupRecord(name: "public"), at: "door"),
        ]
        let state = ClusterState(entries: changes.map { StoreEntry($0.key, $0.value, stamp: .zero, origin: "a") })
        let ports = state.publicPorts(of: "shop", restoredOn: PortNode(Node(id: "new"), isPublic: true))
        #expect(ports.map(\.wasPrivate) == [publicNode != "a", wasPrivate])
        #expect(state.publicPorts(of: "shop", restoredOn: PortNode(Node(id: "new"), isPublic: false)).isEmpty)
    }

    @Test(arguments: [("new", 0), ("b", 1)]) func aGlobalServiceGetsItsVolume(node: String, number: Int) throws {
        let global = try shop(
            #""mode": "global", "volumes": [{"name": "data", "destination": "/data", "scope": "replica"}]"#
        )
        let plan = try restore(global, on: [Node(id: node)])
        #expect(plan.definition?.assignment.entries.map(\.slot.replica) == [number])
        #expect(plan.missing.isEmpty && plan.volumes.count == 2)
        #expect(plan.warnings.contains { $0.hasPrefix("no replica uses the data of shop.s0.\(1 - number)") })
    }

    @Test func aSiteKeepsItsConstraintWhenItLosesItsNode() throws {
        var desired = try shop(#""node": "a", "volumes": ["data:/data"]"#)
        desired.release.app.labels[Site.appLabel] = "berlin"
        let others = [Node(id: "a"), Node(id: "p", labels: [Site.nodeLabel: "paris"])]
        #expect(throws: StellarError.self) { try restore(desired, on: others) }
        for name in ["shop", "copy"] {
            let plan = try restore(desired, as: name, on: others + [Node(id: "z", labels: [Site.nodeLabel: "berlin"])])
            #expect(plan.definition?.app.originalName == (name == "copy" ? "shop" : nil))
            #expect(Array(plan.parts.keys) == ["z"] && plan.definition?.assignment.entries.map(\.node) == ["z"])
            #expect(plan.definition?.app.services[0].placementPreference?.labels == [Site.nodeLabel: "berlin"])
        }
    }

    @Test func leavesTheGroupOnlyIfNoneOfItsNodesResponds() throws {
        let desired = try shop(#""replicas": 1"#, #""volumes": ["data:/data"]"#)
        let door = Node(id: "door", labels: [NodeGroups.label: "public"])
        let inside = try restore(desired, on: [door, Node(id: "x"), Node(id: "y")]).definition
        #expect(inside?.assignment.replicas(on: "x").count == 2)
        let outside = try restore(desired, on: [door]).definition
        #expect(outside?.group == "public" && outside?.assignment.replicas(on: "door").count == 2)
    }

    @Test func restoresOnANodeThatCanRunTheImage() throws {
        var desired = try shop(#""volumes": ["data:/data"]"#)
        let nodes = [("a", "linux/arm64"), ("b", "linux/amd64")].map {
            Node(id: $0, capacity: NodeCapacity(platform: $1, cpuMillis: 1000, memory: 1 << 30))
        }
        for (node, platform) in [("a", "linux/arm64"), ("b", "linux/amd64")] {
            desired.imagePlatforms = [desired.app.services[0].image: [platform]]
            try expectEqual(Array(restore(desired, on: nodes).parts.keys), [node])
        }
        let mismatch = try restore(desired, on: [nodes[0]])
        #expect(mismatch.volumes.count == 1 && mismatch.warnings.contains { $0.contains("CPU") })

        desired.app.services.append(Service(name: "worker", image: desired.app.services[0].image))
        try expectEqual(restore(desired, on: [nodes[0]]).warnings.count { $0.contains("CPU") }, 2)

        desired.app.services[0].replicas = 0
        desired.assignment = Assignment()
        try expectEqual(restore(desired, on: nodes).parts["b"]?.volumes.count, 1)
    }

    @Test func theSettingIsStoredAndRestartsNothing() throws {
        let apps = try [Self.dump, #""backup": false"#, #""backup": true"#].map { try shop($0).app }
        #expect(
            apps.map(\.services[0].backup) == [
                .dump(.init(dump: ["/bin/sh", "-c", "save"], restore: ["load"])), .disabled, .files,
            ]
        )
        try expectEqual(apps.map { try $0.validated() }, apps)
        #expect(Set(apps.map { SpecificationHash(of: $0.services[0]) }).count == 1)
        for invalid in [
            #""backup": {"dump": "x"}"#, #""backup": {"dump": " ", "restore": "x"}"#, #""backup": 1"#,
            Self.dump + #", "job": {}"#, Self.dump(replacing: "typo"), #""backup_exclude": ["/x/*.log"]"#,
        ] {
            #expect(throws: AppFileErrors.self) { try shop(invalid) }
        }
    }

    @Test(arguments: ["/bin/sh", "/bin/bash"], ["PATH=/bin", "PATH=/nonexistent"])
    func aPipeCannotHideAFailedDump(shell: String, path: String) async throws {
        for (script, succeeds) in [("false | echo data", false), ("false || echo 'a|b'", true)] {
            let command = DumpContainer.strict([shell, "-c", script], refusesUncheckedPipes: true)
            let result = try await ChildProcess.run("env", [path] + command)
            #expect((result.status == 0) == succeeds, "\(script): \(result)")
        }
    }

    @Test func aVolumeIsLeftOutOnlyIfNoServiceNeedsItsFiles() throws {
        let (one, two) = (#""volumes": ["x:/x"]"#, #""volumes": ["x:/x", "y:/y"]"#)
        try expectEqual(backup(shop(two, #""volumes": ["y:/y", "z:/z"]"#)), ["shop.x+shop.y+shop.z"])
        try expectEqual(backup(shop(two + #", "backup": false"#, one)), ["shop.x"])
        try expectEqual(backup(shop("\(two), \(Self.dump(replacing: "y"))", one)), ["shop.x", "dump shop.s0.0"])
        try expectEqual(backup(shop("\(one), \(Self.dump(replacing: "x"))", one)), ["shop.x"])
        var stopped = try shop("\(one), \(Self.dump(replacing: "x"))")
        #expect(backup(stopped) == ["dump shop.s0.0"])
        stopped.app.setReplicas(of: "s0", to: 0)
        stopped.assignment = Assignment()
        #expect(backup(stopped) == ["shop.x"])
        try expectEqual(restore(stopped).parts["new"]?.volumes.count, 1)
    }

    /// The sources of a restored app's data.
    private func sources(_ plan: RestorePlan) -> [String] {
        plan.parts.values.flatMap(\.volumes).map { "\($0.id.name) \($0.saved == nil ? "empty" : "files")" }.sorted()
            + plan.dumpedServices
    }

    @Test func aDumpReplacesOnlyDeclaredVolumesAndIsNeverLoadedOnItsFiles() throws {
        let two = #""volumes": ["x:/x", "y:/y"], "#
        for entry in ["x", "/x"] {
            try expectEqual(sources(restore(shop(two + Self.dump(replacing: entry)))), ["x empty", "y files", "s0"])
        }
        for setting in [Self.dump, Self.dump(replacing: "/typo")] {
            try expectEqual(backup(shop(two + setting)), ["shop.x+shop.y", "dump shop.s0.0"])
            let plan = try restore(shop(two + setting))
            #expect(sources(plan) == ["x files", "y files"] && plan.warnings.joined().contains("backup.replaces"))
        }
        let client = #""depends_on": ["s0"], \#(Self.dump)"#
        try expectEqual(sources(restore(shop(two + #""backup": true"#, client))), ["x files", "y files"])
        try expectEqual(sources(restore(shop(two + #""backup": false"#, client))), ["x empty", "y empty", "s1"])
    }

    @Test func aLaterDeclarationSparesTheOtherVolumesOfAnOldDump() throws {
        let two = #""volumes": ["x:/x", "y:/y"], "#
        let old = try shop(two + Self.dump)
        var saved = SavedApp(desired: old)
        let replica = ContainerID(app: "shop", service: "s0", replica: 0)
        saved.dumps = [
            SavedDump(replica: replica, snapshot: "", size: 1, commands: .init(dump: [], restore: []), ports: [])
        ]
        var plan = RestorePlan(for: "shop", attempt: 1, input: PlacementInput(nodes: [Node(id: "new")]))
        try plan.add(
            saved,
            replacing: shop(two + Self.dump(replacing: "x")),
            intact: Set(old.volumes.volumes),
            isRehearsal: false
        )
        #expect(sources(plan) == ["x empty", "s0"])
    }

    @Test func exclusionsFollowTheMountsAndAreListed() throws {
        let desired = try shop(
            #"""
            "volumes": ["x:/x", {"name": "y", "destination": "/x/y", "subpath": "sub"}, "z:/z"],
            "backup_exclude": ["/x/cache/", "/x/y/tmp", "/z", "/elsewhere"]
            """#
        )
        let plan = BackupPlan(of: desired, volumes: desired.volumes)
        #expect(backup(desired) == ["shop.x+shop.y"])
        #expect(
            plan.notCovered == [
                "cache in volume shop.x (backup_exclude)", "sub/tmp in volume shop.y (backup_exclude)",
                "volume shop.z (backup_exclude)",
            ]
        )
    }

    @Test func anAppOfTwoNodesFitsOnANewOne() throws {
        let desired = try shop(
            #""node": "b", "volumes": ["x:/x"], \#(Self.dump(replacing: "x"))"#,
            #""replicas": 2, "placement_preference": {"max_replicas_per_node": 1}, "volumes": [{"name": "y", "destination": "/y", "scope": "replica"}]"#,
            #""mounts": [{"type": "bind", "source": "/srv/x", "destination": "/x"}]"#,
            #""restart": false"#,
            #""job": {}, "volumes": ["assets:/a"], "backup": false"#
        )
        let plan = try restore(desired, finished: ["s3"])
        #expect(plan.definition?.app.services.map(\.replicas) == [1, 2, 1, 0, 1])
        #expect(plan.definition?.app.services[2].mounts.map(\.createsSource) == [true])
        #expect(
            plan.parts["new"]?.volumes.map { "\($0.id) \($0.saved != nil)" } == [
                "shop.s1.0.y true", "shop.s1.1.y true", "shop.x false", "shop.assets false",
            ]
        )
        #expect(plan.dumpedServices == ["s0"] && plan.reruns == ["s4"])
        #expect(plan.warnings.count == 4 && plan.missingWarnings.count == 1, "\(plan.warnings)")
    }

    @Test(arguments: [false, true], [false, true])
    func onlyAdminsCorrectTheRestoreCommandOfAPrivilegedApp(wasPrivileged: Bool, isPrivileged: Bool) throws {
        let old = try shop(#""privileged": \#(wasPrivileged), \#(Self.dump)"#)
        let current = try shop(#""privileged": \#(isPrivileged), "backup": {"dump": "save", "restore": ["new"]}"#)
        var plan = RestorePlan(for: "shop", attempt: 1, input: PlacementInput(nodes: [Node(id: "new")]))
        try plan.add(SavedApp(desired: old), replacing: current, intact: [], isRehearsal: false)
        let expected = wasPrivileged && !isPrivileged ? "load" : "new"
        #expect(plan.definition?.app.services[0].backup.commands?.restore == [expected])
    }

    @Test func keepsWhatTheOperatorHasStoppedStartedAndScaled() throws {
        let one = #""replicas": 1"#
        var old = try shop(one, one, one, one, #""volumes": ["x:/x"], \#(Self.dump)"#)
        var current = old
        old.impose(.stop(service: "s1"))
        for service in ["s0", "s4"] { current.impose(.stop(service: service)) }
        current.impose(.scale(service: "s2", replicas: 3))
        current.impose(.scale(service: "s3", replicas: 0))
        let replica = ContainerID(app: "shop", service: "s4", replica: 0)
        let dump = SavedDump(
            replica: replica,
            snapshot: "",
            size: 0,
            commands: .init(dump: [], restore: [], replaces: ["x"]),
            ports: [],
            replaces: [VolumeID(app: "shop", name: "x")]
        )
        var plan = RestorePlan(for: "shop", attempt: 1, input: PlacementInput(nodes: [Node(id: "a")]))
        try plan.add(SavedApp(desired: old, dumps: [dump]), replacing: current, intact: [], isRehearsal: false)
        let final = try #require(plan.finalDefinition)
        #expect(plan.dumpedServices == ["s4"])
        #expect(final.assignment.entries.map(\.slot.service) == ["s1", "s2", "s2", "s2"])
        for service in current.services.map(\.name) {
            #expect(final.override(of: service) == current.override(of: service), "\(service)")
        }
    }

    @Test func doesNotBringBackARemovedService() throws {
        let old = try shop(#""replicas": 1"#, #""replicas": 1"#)
        var current = old
        current.impose(.remove(service: "s1", leaving: 0))
        var plan = RestorePlan(for: "shop", attempt: 1, input: PlacementInput(nodes: [Node(id: "a")]))
        try plan.add(SavedApp(desired: old), replacing: current, intact: [], isRehearsal: false)
        let final = try #require(plan.finalDefinition)
        #expect(final.services.map(\.name) == ["s0"] && final.assignment.entries.map(\.slot.service) == ["s0"])
    }

    /// Starts an update from a release in which s0 had the image `old`.
    private func startUpdate(of desired: inout DesiredApp) {
        var old = desired.release
        old.app.services[0].image = "docker.io/library/old:latest"
        desired.rollout = Rollout(.updating(.init()), former: [.init(old)])
    }

    @Test(arguments: [("stopped", "i0"), ("replaced", "i0"), ("migrating", "old")])
    func aDeployComesBackWithTheCodeThatRanOnTheData(progress: String, image: String) throws {
        var desired = try shop(#""replicas": 1"#)
        if progress == "stopped" {
            let failure = DeployFailure(.stopped, of: desired.app.replicaIDs[0], because: "it has failed")
            desired.release.stop = Release.Stop(failure: failure, unchanged: [], mayHaveMigrated: true)
        } else {
            startUpdate(of: &desired)
        }
        if progress == "migrating" { desired.rollout?.stages["s0"] = .init(isNew: false, steps: [0]) }
        let restored = try #require(try restore(desired).definition).app.services[0]
        #expect(restored.image.contains(image))
        #expect(desired.isStuckOnMigratedData == (progress == "stopped"))
    }

    @Test(arguments: [true, false], [true, false])
    func aDeployResumesIfItHasUpgradedTheDatabase(hasData: Bool, isSafeToDowngrade: Bool) throws {
        var desired = try shop(hasData ? #""volumes": ["data:/data"]"# : #""replicas": 1"#, #""job": {}"#)
        if isSafeToDowngrade { desired.app.services[0].update.onFailure = .rollback }
        startUpdate(of: &desired)
        desired.rollout?.stages["s1"] = .init(isNew: false, steps: [0])
        let plan = try restore(desired)
        let resumes = hasData && !isSafeToDowngrade
        #expect(plan.definition?.app.services[0].image.contains("old") == !resumes)
        #expect(plan.reruns == (resumes ? ["s1"] : []))
    }

    @Test func aCopyThatLosesItsPrivilegesGetsAWarning() throws {
        let desired = try shop(#""mounts": [{"type": "bind", "source": "/etc/x", "destination": "/x"}]"#)
        let warnings = try restore(desired, as: "copy").warnings.joined()
        #expect(warnings.contains("the deploy role can read"))
    }

    @Test func aCopyCannotTouchTheOriginal() throws {
        let desired = try shop(
            """
            "ports": ["8080:80"], "endpoints": [{"service": "web", "protocol": "http", "host": "shop.test", "port": 80}],
            "mounts": [{"type": "bind", "source": "/srv/x", "destination": "/x"}],
            "process": {"env": ["A=u@shop.s1.stellar:1/shop", "B=myshop.s1.stellar"]}
            """,
            #""job": {"schedule": "0 3 * * *"}"#
        )
        let services = try #require(try restore(desired, as: "copy").definition).app.services
        #expect(services[0].ports.isEmpty && services[0].endpoints.isEmpty && services[0].mounts.isEmpty)
        #expect(services[0].networks == [ServiceNetwork(name: "default")])
        #expect(services[0].process.env == ["A=u@copy.s1.stellar:1/shop", "B=myshop.s1.stellar"])
        #expect(services[1].job?.isManual == true)
        try expectEqual(restore(desired, isRehearsal: true).definition?.app.services[1].job?.isManual, true)
        try expectNotNil(restore(desired).definition?.app.services[1].job?.schedule)
    }
}
