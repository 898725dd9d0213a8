import StellarAPI
import StellarCore
import StellarState
import Testing

struct NetworkAccessTests {
    @Test(arguments: [("bank_default", false), ("my_blog_default", true), ("my-blog_back", true), ("proxy", true)])
    func limitedLoginCannotJoinNetworkOfAnotherApp(network: String, isAllowed: Bool) {
        var service = Service(name: "web", image: "nginx")
        service.networks = [ServiceNetwork(name: network, isExternal: true)]
        let app = App(name: "my-blog", services: [service])
        #expect(((try? Requester(role: .deploy, apps: ["my-blog"]).checkAccess(to: app)) != nil) == isAllowed)
        #expect((try? Requester(role: .deploy).checkAccess(to: app)) != nil)
    }

    @Test(arguments: [("proxy", false), ("my_blog_back", true)])
    func limitedLoginCannotCutOffSharedNetwork(network: String, isAllowed: Bool) {
        var service = Service(name: "web", image: "nginx")
        service.networks = [ServiceNetwork(name: network, isExternal: true, isInternal: true)]
        let app = App(name: "my-blog", services: [service])
        #expect(((try? Requester(role: .deploy, apps: ["my-blog"]).checkAccess(to: app)) != nil) == isAllowed)
        #expect((try? Requester(role: .deploy).checkAccess(to: app)) != nil)
    }
}
