import StellarCore
import StellarPlanning
import StellarStore
import StellarTestKit
import StoreFakes
import Testing

@testable import StellarState

struct FeatureLevelTests {
    private let next = AddedSetting(name: "backup_exclude", level: FeatureLevel.current + 1) {
        !$0.backupExclusions.isEmpty
    }

    private func objection(to settings: String, levels: [UInt32]) throws -> String? {
        let members = try levels.enumerated().map { index, level -> ClusterMember in
            var announcement = NodeAnnouncement(address: "10.0.0.1:9000")
            announcement.featureLevel = level
            return ClusterMember(name: "n\(index)", address: "", metadata: try announcement.metadata().bytes)
        }
        let nodes = NodeView.all(members, own: Node(id: "own", address: "10.0.0.1:9000")).filter { !$0.isSelf }
        let app = try AppFile.parse(#"{"name": "shop", "services": [{"name": "web", "image": "i", \#(settings)}]}"#)
        return FeatureLevel.objection(to: app, among: nodes, settings: [next])
    }

    @Test func aNewSettingNeedsAllNodesToReadIt() throws {
        let setting = #""backup_exclude": ["/cache"]"#
        let mixed = try objection(to: setting, levels: [next.level, FeatureLevel.current])
        #expect(mixed?.hasPrefix("shop.web uses backup_exclude, but the version of Stellar on n1 is too old") == true)
        try expectNil(objection(to: setting, levels: [next.level, next.level]))
        try expectNil(objection(to: #""replicas": 2"#, levels: [next.level, FeatureLevel.current]))
    }

    @Test func aNodeThatGossipHasNotSeenHasTheLevelOfItsLastStart() async throws {
        try await TemporaryDirectory.with { path in
            let database = try await Database.open(path: path + "/test.db")
            let store = try await ReplicatedStore.alone(database, node: "own")
            func objection() -> String? {
                let seen = NodeView.all([], own: Node(id: "own", address: "10.0.0.1:9000"))
                return FeatureLevel.objection(to: "it is new", needing: 2, among: store.members(given: seen))
            }
            let capacity = NodeCapacity(platform: "linux/amd64", cpuMillis: 1000, memory: 1 << 30)
            // Version 0.6 stores only the capacity.
            let old = StoreChange(Tables.nodeInfo.storeKey("paris"), StoredJSON.encode(capacity))

            try await store.write([old])
            #expect(objection()?.contains("on paris is too old") == true)
            #expect(store.capacity(of: "paris") == capacity)

            try await store.update("paris", in: Tables.nodeInfo, to: NodeInfo(capacity))
            #expect(objection() == nil)
            let upgraded = try #require(store.entry("paris", in: Tables.nodeInfo)?.value)
            try expectEqual(StoredJSON.decode(upgraded) as NodeCapacity, capacity)

            try await store.write([old])
            #expect(objection()?.contains("on paris is too old") == true)
            await database.close()
        }
    }

    @Test func thisVersionCanReadEverySetting() {
        #expect(FeatureLevel.settings.allSatisfy { $0.level <= FeatureLevel.current })
    }
}
