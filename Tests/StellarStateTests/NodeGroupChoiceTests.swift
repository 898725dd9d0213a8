import StellarCore
import StellarState
import Testing

struct NodeGroupChoiceTests {
    @Test func choosesTheGroupOfANewNode() {
        var home = NodeGroups.Peer(id: "home", group: "main", isPublic: false, isNeighbor: true)
        let door = NodeGroups.Peer(id: "door", group: "public", isPublic: true, isNeighbor: false)
        #expect(NodeGroups.choose(for: "new", isPublic: true, among: [home]) == "public")
        #expect(NodeGroups.choose(for: "new", isPublic: false, among: [home, door]) == "main")
        #expect(NodeGroups.choose(for: "new", isPublic: false, among: [door]) == "main")
        home.isNeighbor = false
        #expect(NodeGroups.choose(for: "new", isPublic: false, among: [home, door]) == "site-new")
        home.isPublic = true
        #expect(NodeGroups.choose(for: "new", isPublic: true, among: [home]) == "main")
    }
}
