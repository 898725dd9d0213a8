import StellarCore
import StellarNet
import StellarStore
import Testing

@testable import StellarState

@Suite struct TableTests {
    private func entry(_ change: StoreChange) -> StoreEntry {
        StoreEntry(change.key, change.value, stamp: StoreStamp(rawValue: 1), origin: "a")
    }

    @Test func noTableCanReadTheRecordsOfAnother() {
        for (index, table) in Tables.all.enumerated() {
            for other in Tables.all[(index + 1)...] where other.bucket == table.bucket {
                #expect(!table.prefix.hasPrefix(other.prefix) && !other.prefix.hasPrefix(table.prefix))
                #expect((table.owner == .clients) == (other.owner == .clients))
            }
        }
    }

    @Test(arguments: ["a", "a/b", "a%2Fb", "%"]) func nestedKeysKeepAnyParent(parent: String) {
        let key = NestedKey(parent, "x/y")
        #expect(NestedKey<String>(keyText: key.keyText) == key)
    }

    @Test func malformedValuesAreSkippedAndUnknownMembersIgnored() {
        let table = Tables.nodeTrouble
        let newer = StoreChange(table.storeKey("a"), Array(#"{"reason":"r","since":1,"new":true}"#.utf8))
        #expect(table.row(entry(newer))?.value == NodeTrouble(reason: "r", since: 1))
        #expect(table.row(entry(StoreChange(table.storeKey("a"), [1]))) == nil)
        #expect(table.row(entry(table.delete("a"))) == nil && table.key(of: entry(table.delete("a"))) == "a")
        #expect(Tables.nodeInfo.key(of: entry(newer)) == nil)
    }

    @Test func routesKeepTheOriginalFormatAndARestoreOnlyAddsThem() throws {
        func route(_ destination: String, via target: String) throws -> StoreChange {
            let subnet = try #require(IPv4Subnet(destination))
            let route = AddedRoute(destination: subnet, target: try #require(IPv4Address(target)))
            return Tables.routes.put(route, at: subnet)
        }
        let missing = try route("10.1.0.0/16", via: "10.0.0.1")
        let text = Array("10.1.0.0/16:10.0.0.1".utf8)
        #expect(missing == StoreChange("stellar.v1.services.network", "routes.10.1.0.0/16", text))
        let present = try [route("10.2.0.0/16", via: "10.0.0.2"), route("10.3.0.0/16", via: "10.0.0.3")]
        let backup = [missing, try route("10.2.0.0/16", via: "10.0.0.9")]
        #expect(Tables.changes(restoring: backup, over: present.map(entry)) == [missing])
    }

    @Test func aRestoreDoesNotRepeatARollout() {
        let app = App(name: "shop", services: [Service(name: "web", image: "docker.io/library/shop:2")])
        let finished = DesiredApp(app: app, assignment: Assignment(), createdAt: 1)
        var started = finished
        started.rollout = Rollout(former: [.init(app: App(name: "shop"), images: [:])])
        started.rollout?.stages["web"] = Rollout.Stage(isNew: true, steps: [0])
        let command = AppVersion.Write(stamp: StoreStamp(rawValue: 1), origin: "a")
        let backup = [
            Tables.apps.put(started, at: "shop"),
            Tables.rollouts.put(started, at: RolloutStatusKey(app: "shop", command: command, rank: .provisional)),
            Tables.rollouts.put(finished, at: RolloutStatusKey(app: "shop", command: command, rank: .reported)),
        ]
        #expect(Tables.changes(restoring: backup, over: []).first == Tables.apps.put(finished, at: "shop"))
        #expect(Tables.changes(restoring: backup, over: backup.map(entry)).isEmpty)
    }
}
