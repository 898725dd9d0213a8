import StellarAPI
import StellarCore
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

    private func allows(_ app: App, among apps: [App] = [], grant: SharedGrant = SharedGrant()) -> Bool {
        let all = Dictionary(uniqueKeysWithValues: apps.map { ($0.name, desired($0)) })
        #expect(throws: Never.self) { try Requester(role: .deploy).checkClaims(of: app, among: all) }
        let login = Requester(
            role: .deploy,
            apps: ["shop-*"],
            shared: grant,
            policy: PrivilegePolicy(allowedMounts: ["/srv"])
        )
        return (try? login.checkClaims(of: app, among: all)) != nil
    }

    @Test(arguments: [
        ("new.org", true, false), ("Login.bank.org", false, false), ("Had.bank.org", true, true),
        ("*.org", false, false),
        ("203.0.113.7", false, false), ("a.shop.org", true, true), ("*.x.shop.org", false, true),
    ])
    func hostsFollowGrant(host: String, byDefault: Bool, withGrant: Bool) {
        let apps = [
            app("bank", host: "*.bank.org"), app("shop-x", host: "had.bank.org"), app("shop-y", host: "*.shop.org"),
        ]
        #expect(allows(app("shop-x", host: host), among: apps) == byDefault)
        #expect(allows(app("shop-x", host: host), among: apps, grant: SharedGrant(hosts: ["*.Shop.org"])) == withGrant)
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
        #expect(allows(new, among: apps, grant: SharedGrant(hosts: ["web"], networks: [network])))
        #expect(allows(new, among: apps + [new]))
    }

    @Test func appCannotDeclareNetworkOfAnother() {
        let shop = app("shop") { $0.networks = [ServiceNetwork(name: "back_end")] }
        #expect(NetworkOwners([desired(app("shop-back", joining: "shop_back_end"))]).objection(to: shop) != nil)
        #expect(NetworkOwners([desired(app("guest", joining: "shop_back_end"))]).objection(to: shop) == nil)
    }

    @Test func guestCannotDisturbSharedNetwork() {
        let apps = [app("bank", joining: "proxy", aliases: ["db"]), app("blog", joining: "proxy")]
        let grant = SharedGrant(hosts: ["web", "f*", "d*", "bank-*"], networks: ["proxy"])
        for alias in ["free", "nas", "DB", "api.example.com", "bank-web-1"] {
            #expect(
                allows(app("shop-x", joining: "proxy", aliases: [alias]), among: apps, grant: grant)
                    == (alias == "free")
            )
        }
        #expect(!allows(app("shop-x", joining: "proxy", isInternal: true), among: apps, grant: grant))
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
        #expect(allows(new, among: apps, grant: SharedGrant(hosts: [alias])))
    }

    @Test(arguments: [("*", false), ("*.bank.org", false), ("pr-*.bank.org", true), ("pr-1.bank.org", true)])
    func broadPatternTakesNoNameFromAnotherAppsWildcard(pattern: String, isAllowed: Bool) {
        let apps = [app("bank", host: "*.bank.org")]
        #expect(
            allows(app("shop-x", host: "pr-1.bank.org"), among: apps, grant: SharedGrant(hosts: [pattern])) == isAllowed
        )
    }

    @Test(arguments: [("db", true), ("new.bank.org", true), ("www.bank.org", false), ("api.example.com", false)])
    func firstMemberCannotPlantHostName(alias: String, isAllowed: Bool) {
        let grant = SharedGrant(hosts: ["*.bank.org"], networks: ["mail"])
        let new = app("shop-x", joining: "mail", aliases: [alias])
        #expect(allows(new, among: [app("bank", host: "www.bank.org")], grant: grant) == isAllowed)
    }

    @Test func newAppStaysOffDefaultNetwork() {
        let plain = app("shop-x") { $0.networks = [] }
        let login = Requester(role: .deploy, apps: ["shop-*"])
        #expect(!allows(plain) && allows(login.confining(plain, replacing: nil)))
        #expect(login.confining(plain, replacing: desired(plain)) == plain)
        #expect(Requester(role: .deploy).confining(plain, replacing: nil) == plain)
    }

    @Test func portsNeedGrantUnlessKept() {
        let new = app("shop-x") { $0.ports = [PublishedPort(8080...8081, to: 80)] }
        #expect(!allows(new) && !allows(new, grant: SharedGrant(ports: ["8080"])))
        #expect(allows(new, among: [new]) && allows(new, grant: SharedGrant(ports: ["8000-8999"])))
    }

    @Test func hostDirectoryOfAnotherAppIsRefused() {
        let apps = ["shop-x", "bank"].map { name in
            app(name) { $0.mounts = [Mount(source: "/srv/", destination: "/data")] }
        }
        #expect(allows(apps[0]) && allows(apps[0], among: apps) && !allows(apps[0], among: [apps[1]]))
    }

    @Test func grantSurvivesCertificate() {
        var identity = AccessIdentity(cluster: "c", role: .deploy, name: "ci")
        identity.shared = SharedGrant(hosts: ["*.org"], networks: ["a_b"], ports: ["80-90"])
        #expect(AccessIdentity(uri: identity.uri) == nil)
        identity.apps = ["shop"]
        #expect(AccessIdentity(uri: identity.uri) == identity)
        for suffix in ["/port%3D0", "/other%3Da", "/bank"] {
            #expect(AccessIdentity(uri: identity.uri + suffix) == nil)
        }
    }
}
