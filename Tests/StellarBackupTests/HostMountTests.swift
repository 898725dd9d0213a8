import FoundationEssentials
import StellarCore
import StellarPlanning
import StellarTestKit
import Testing

@testable import StellarBackup

struct HostMountTests {
    private func shop(_ settings: String, mounting paths: [String], on nodes: [String] = ["a"]) throws -> DesiredApp {
        let mounts = paths.map { #"{"type": "bind", "source": "\#($0)", "destination": "/host\#($0)"}"# }
        let service = #"{"name": "s", "image": "i", "mounts": [\#(mounts.joined(separator: ","))], \#(settings)}"#
        let app = try AppFile.parse(#"{"name": "shop", "services": [\#(service)]}"#)
        var assignment = Assignment()
        for (index, node) in nodes.enumerated() {
            assignment[ContainerID(app: "shop", service: "s", replica: index)] = node
        }
        return DesiredApp(app: app, assignment: assignment, createdAt: 1)
    }

    private func saved(_ source: String, by app: String? = "shop", site: String? = nil) throws -> SavedHostPath {
        SavedHostPath(source: try #require(NodePath(source)), snapshot: "", size: 1, app: app, site: site)
    }

    /// Says which node's copy of /srv/x each target gets, and ends with "?" if a target without one may lack data.
    private func sources(
        of desired: DesiredApp,
        among copies: [SavedHostPath],
        for targets: Set<String>,
        sites: [String: String] = [:]
    ) -> String {
        var manifest = BackupManifest(state: ClusterState(entries: []))
        manifest.hostPaths = copies
        let result = HostMountSources(of: "/srv/x", as: desired.backedUpHostMounts[0], in: desired.app, from: manifest)
            .assign(to: targets, sites: sites)
        return result.copies.map { "\($0)<\($1.source.node) " }.sorted().joined() + (result.isIncomplete ? "?" : "")
    }

    @Test func aPlanHasTheDataOfAppsButNotOfTheSystem() throws {
        let paths = [
            "/srv/a", "/srv/a/inner", "/srv/b", "/etc", "/etc/pihole", "/etc/ssh/keys", "/var/run/docker.sock",
            "/dev/null", "/var/lib/docker/volumes",
        ]
        let desired = try shop(
            #""backup_exclude": ["/host/srv/a/cache", "/host/srv/a/inner/tmp", "/host/srv/b/"]"#,
            mounting: paths
        )
        let plan = BackupPlan(of: desired, volumes: desired.volumes)
        #expect(
            plan.hostMounts.map(\.mount) == [
                HostMount(path: "/etc/pihole"), HostMount(path: "/srv/a", excluded: ["cache"]),
                HostMount(path: "/srv/a/inner", excluded: ["tmp"]),
            ]
        )
        #expect(plan.notCovered.contains("host path /srv/b of shop.s (backup_exclude)"))
        #expect(plan.notCovered.contains("host path /etc of shop.s (a system directory)"))
        try expectEqual(shop(#""backup": false"#, mounting: paths).backedUpHostMounts.count, 0)
    }

    @Test func theOnlyCopyFollowsItsAppToAnyNode() throws {
        let desired = try shop(#""replicas": 1"#, mounting: ["/srv/x"])
        let copies = [try saved("a:/srv/x", site: "paris"), try saved("b:/srv/x", by: "other")]
        #expect(sources(of: desired, among: copies, for: ["b"]) == "b<a ")
    }

    @Test func eachNodeGetsItsOwnCopyOrOneOfItsSite() throws {
        let desired = try shop(#""replicas": 2"#, mounting: ["/srv/x"], on: ["a", "b"])
        let plain = [try saved("a:/srv/x"), try saved("b:/srv/x")]
        #expect(sources(of: desired, among: plain, for: ["b", "c", "d"]) == "b<b c<a ")
        let copies = [try saved("a:/srv/x", site: "paris"), try saved("b:/srv/x", site: "berlin")]
        #expect(sources(of: desired, among: copies, for: ["c"], sites: ["c": "berlin"]) == "c<b ?")
        #expect(sources(of: desired, among: copies, for: ["a"], sites: ["a": "berlin"]) == "a<b ?")
        #expect(sources(of: desired, among: copies, for: ["c", "d"], sites: ["c": "rome"]) == "?")
    }

    @Test func aReplicaDoesNotFollowItsLostPathToAnotherNode() throws {
        let desired = try shop(#""replicas": 1"#, mounting: ["/srv/x"])
        var input = PlacementInput(nodes: [Node(id: "a"), Node(id: "b")])
        input.hostPaths.contents = ["a": [:], "b": ["/srv/x": true]]
        var plan = RestorePlan(for: "shop", attempt: 1, input: input)
        try plan.add(SavedApp(desired: desired, hostPaths: ["/srv/x"]), replacing: nil, intact: [], isRehearsal: false)
        #expect(plan.definition?.assignment.entries.map(\.node) == ["a"] && plan.warnings.isEmpty)
    }

    @Test func aBackupOfVersion06HasOnlyTheDirectoriesThatAnAdminChose() throws {
        let desired = try shop(#""replicas": 1"#, mounting: ["/srv/x"])
        let old = try JSONDecoder().decode(
            SavedHostPath.self,
            from: Data(#"{"source": {"node": "a", "path": "/srv"}, "snapshot": "", "size": 1}"#.utf8)
        )
        #expect(sources(of: desired, among: [], for: ["a"]) == "?")
        #expect(sources(of: desired, among: [old], for: ["new"]) == "new<a ")
        try expectEqual(sources(of: desired, among: [saved("b:/srv/x", by: nil)], for: ["b"]), "?")
    }
}
