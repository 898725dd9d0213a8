import Testing

@testable import StellarState

@Suite struct RemovalCheckTests {
    private let members: [RemovalCheck.Member] = [
        .init(name: "a", addresses: ["203.0.113.1"]), .init(name: "b", addresses: ["203.0.113.2"]),
        .init(name: "down", addresses: ["203.0.113.3"], isUp: false),
    ]

    @Test(arguments: [([1], 1), ([1, 3], 1), ([1, 2], 0), ([3], 0), ([9], 0), ([], 0)] as [([Int], Int)])
    func aDomainNeedsAnotherLiveNode(hosts: [Int], obstacles: Int) {
        let domains = ["shop.example": Set(hosts.map { "203.0.113.\($0)" })]
        #expect(RemovalCheck(node: "a", members: members).obstacles(domains: domains).count == obstacles)
    }

    @Test func aPublicDomainIsNotSentToAPrivateAddress() {
        let check = RemovalCheck(node: "a", members: [members[0], .init(name: "home", addresses: ["192.168.0.9"])])
        let text = check.obstacles(domains: ["shop.example": ["203.0.113.1"]]).joined()
        #expect(text.contains("add a node") && !text.contains("192.168"))
    }

    @Test(arguments: ["a", "b"]) func aStandbyCopyNeedsASpareNode(node: String) {
        var check = RemovalCheck(node: node, members: members)
        check.volumes = [.init(name: "shop.data", primary: "a", copies: ["b"])]
        #expect(check.obstacles(domains: [:]).count == 1)
        check.members.append(.init(name: "c"))
        #expect(check.obstacles(domains: [:]).isEmpty)
        #expect(check.standbyVolumes == ["shop.data"])
        // Nothing replaces a copy that was made by hand.
        check.volumes[0].hasPolicy = false
        #expect(check.obstacles(domains: [:]).count == (node == "b" ? 1 : 0))
    }
}
