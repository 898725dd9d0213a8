import StellarCore
import StellarState
import Testing

struct LeaderCandidateTests {
    @Test(arguments: [(["a"], ["b", "c"]), (["a", "b", "c"], ["a", "b", "c"])])
    func allNodesAgreeWhenDisksAreFull(unfit: [String], candidates: [String]) throws {
        let names = ["a", "b", "c"]
        let expected = candidates.ranked(for: "shop", by: \.self)
        for own in names {
            let members = try names.map { name -> ClusterMember in
                var announcement = NodeAnnouncement(address: "10.0.0.1:9000")
                announcement.isUnfit = unfit.contains(name)
                let metadata = try announcement.metadata().bytes
                return ClusterMember(name: name, address: "", metadata: metadata, isSelf: name == own)
            }
            let nodes = NodeView.all(members, own: Node(id: own, address: "10.0.0.1:9000"))
            let ranking = nodes.ranked(for: "shop").map(\.id)
            #expect(ranking == expected, "on \(own)")
        }
    }
}
