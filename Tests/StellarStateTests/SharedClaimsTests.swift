import StellarAPI
import StellarCore
import StellarPlanning
import StellarState
import Testing

struct SharedClaimsTests {
    private func app(_ name: String, _ change: (inout Service) -> Void = { _ in }) -> App {
        var service = Service(name: "web", image: "nginx")
        service.networks = [ServiceNetwork(name: "default")]
        change(&service)
        return App(name: name, services: [service])
    }

    private func app(_ name: String, host: String) -> App {
        app(name) { $0.endpoints = [Endpoint(service: "http", protocol: .http, host: host, port: 80)] }
    }

    private func app(_ name: String, joining network: String, aliases: [String] = [], isInternal: Bool = false) -> App {
        app(name) {
            $0.networks = [ServiceNetwork(name: network, isExternal: true, isInternal: isInternal, aliases: aliases)]
        }
    }

    private func desired(_ app: App) -> DesiredApp { DesiredApp(app: app, assignment: Assignment(), createdAt: 0) }

    private func allows(_ app: App, among apps: [App] = []) -> Bool {
        let all = Dictionary(uniqueKeysWithValues: apps.map { ($0.name, desired($0)) })
        #expect(throws: Never.self) { try Requester(role: .deploy).checkClaims(of: app, among: all) }
        let login = Requester(
            role: .deploy,
            apps: ["shop-*"],
            policy: PrivilegePolicy(allowedMounts: ["/srv"])
        )
        return (try? login.checkClaims(of: app, among: all)) != nil
    }

    @Test(arguments: [
        ("new.org", true), ("Login.bank.org", false), ("Had.bank.org", true), ("*.org", false), ("203.0.113.7", false),
        ("a.shop.org", true), ("*.x.shop.org", false),
    ])
    func sharedHostsNeedOneDeployByAnAdmin(host: String, isAllowed: Bool) {
        let others = [app("bank", host: "*.bank.org"), app("shop-y", host: "*.shop.org")]
        let new = app("shop-x", host: host)
        #expect(allows(new, among: others + [app("shop-x", host: "had.bank.org")]) == isAllowed)
        #expect(allows(new, among: others + [new]))
    }

    @Test(arguments: [
        ("shop_back_end", false), ("shop_back_office", false), ("bank_default", false), ("proxy", false),
        ("default", false),
        ("shop_back_default", true), ("shop-y_default", true),
    ])
    func networksFollowOwners(network: String, isAllowed: Bool) {
        let apps = [
            app("shop") { $0.networks = [ServiceNetwork(name: "back_end")] }, app("shop-y"),
            app("erp", joining: "shop_back_office"),
        ]
        let new = app("shop-back", joining: network)
        #expect(allows(new, among: apps) == isAllowed)
        #expect(allows(new, among: apps + [new]))
    }

    @Test func appCannotDeclareNetworkOfAnother() {
        let shop = app("shop") { $0.networks = [ServiceNetwork(name: "back_end")] }
        #expect(NetworkOwners([desired(app("shop-back", joining: "shop_back_end"))]).objection(to: shop) != nil)
        #expect(NetworkOwners([desired(app("guest", joining: "shop_back_end"))]).objection(to: shop) == nil)
    }

    @Test func guestCannotDisturbSharedNetwork() {
        let apps = [
            app("bank", joining: "proxy", aliases: ["db"]), app("blog", joining: "proxy"),
            app("shop-x", joining: "proxy", aliases: ["kept"]),
        ]
        for alias in ["kept", "nas", "DB", "api.example.com", "bank-web-1"] {
            #expect(allows(app("shop-x", joining: "proxy", aliases: [alias]), among: apps) == (alias == "kept"))
        }
        #expect(!allows(app("shop-x", joining: "proxy", isInternal: true), among: apps))
        #expect(allows(app("shop-x", joining: "shop_x_back", isInternal: true), among: apps))
    }

    @Test(arguments: [("worker", true), ("postgres", false), ("db-web-1", false), ("api.example.com", false)])
    func ownerCannotTakeNameThatGuestUsesElsewhere(alias: String, isAllowed: Bool) {
        let guest = app("bank") {
            $0.networks = ["shop-x_default", "data"].map { ServiceNetwork(name: $0, isExternal: true) }
        }
        let apps = [app("shop-x"), guest, app("db", joining: "data", aliases: ["postgres"])]
        let new = app("shop-x") { $0.aliases = [alias] }
        #expect(allows(new, among: apps) == isAllowed)
        #expect(allows(new, among: [new] + apps.dropFirst()))
    }

    @Test(arguments: [("db", true), ("www.bank.org", false), ("api.example.com", false)])
    func firstMemberCannotPlantHostName(alias: String, isAllowed: Bool) {
        let apps = [app("bank", host: "www.bank.org"), app("shop-x", joining: "mail")]
        #expect(allows(app("shop-x", joining: "mail", aliases: [alias]), among: apps) == isAllowed)
    }

    @Test func newAppStaysOffDefaultNetwork() {
        let plain = app("shop-x") { $0.networks = [] }
        let login = Requester(role: .deploy, apps: ["shop-*"])
        #expect(!allows(plain) && allows(login.confining(plain, replacing: nil)))
        #expect(login.confining(plain, replacing: desired(plain)) == plain)
        #expect(Requester(role: .deploy).confining(plain, replacing: nil) == plain)
    }

    @Test func portsNeedOneDeployByAnAdmin() {
        let new = app("shop-x") { $0.ports = [PublishedPort(8080...8081, to: 80)] }
        let narrower = app("shop-x") { $0.ports = [PublishedPort(8080...8080, to: 80)] }
        #expect(!allows(new) && !allows(new, among: [narrower]))
        #expect(allows(new, among: [new]) && allows(narrower, among: [new]))
    }

    @Test func hostDirectoryOfAnotherAppIsRefused() {
        let apps = ["shop-x", "bank"].map { name in
            app(name) { $0.mounts = [Mount(source: "/srv/", destination: "/data")] }
        }
        #expect(allows(apps[0]) && allows(apps[0], among: apps) && !allows(apps[0], among: [apps[1]]))
    }

    @Test func limitsSurviveCertificate() {
        var identity = AccessIdentity(cluster: "c", role: .deploy, name: "ci")
        identity.apps = ["shop", "blog-*"]
        #expect(AccessIdentity(uri: identity.uri) == identity)
        for suffix in ["/port%3D80", "/", "/%"] { #expect(AccessIdentity(uri: identity.uri + suffix) == nil) }
    }
}
