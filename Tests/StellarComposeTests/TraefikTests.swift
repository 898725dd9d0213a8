import StellarCompose
import StellarCore
import StellarTestKit
import Testing

struct TraefikTests {
    private static let site = "routers.a.rule=Host(`a.test`)"
    private static let admin = "routers.b.rule=Host(`a.test`) && PathPrefix(`/admin/`)"
    private static let lan = "middlewares.lan.ipAllowList.sourceRange=10.0.0.0/8"

    /// - Parameter labels: those of the service `web`, without `traefik.http.`, and separated by semicolons.
    private func translate(_ labels: String, other: String = "", isEnabled: Bool = true) -> ComposeTranslation {
        let labels = isEnabled && !labels.contains("enable=") ? labels + "; enable=true" : labels
        let list = labels.split(separator: "; ").map { "'traefik.\($0.hasPrefix("enable") ? "" : "http.")\($0)'" }
        let text =
            "services:\n  web: {image: x, expose: [90, 80], labels: [\(list.joined(separator: ", "))]}\n  \(other)"
        let files = MemoryFiles(contents: [
            "/p/compose.yaml": text, "/p/traefik.yml": "entryPoints: {web: {http: {middlewares: [auth@file]}}}",
        ])
        return ComposeTranslation(
            ComposeLoader(workingDirectory: "/p", environment: [:], files: files).load(),
            files: files
        )
    }

    private func routes(of translation: ComposeTranslation) throws -> [String] {
        try #require(translation.diagnostics.filter { $0.severity == .error } == [])
        return try AppSpec(translation.document).app.services.flatMap(\.endpoints).map { endpoint in
            let http = endpoint.http ?? Endpoint.HTTP()
            let url = "\(http.tls ? "https" : "http")://\(endpoint.host ?? "")\(http.path):\(endpoint.port)"
            return ([url] + http.allowedNetworks).joined(separator: " ")
        }.sorted()
    }

    private static let published: [(String, [String])] = [
        (site, ["http://a.test:80"]),
        ("\(site); enable=false", []),
        ("\(site); routers.a.tls.certResolver=le; services.s.loadBalancer.server.port=81", ["https://a.test:81"]),
        (
            "routers.a.rule=(Host(`a.test`, `B.test`) || Host(\"c.test\")) && PathPrefix(`/x`)",
            ["http://a.test/x:80", "http://b.test/x:80", "http://c.test/x:80"]
        ),
        (
            "\(site); routers.a.entrypoints=web; routers.a.middlewares=redirect@file; routers.b.rule=Host(`a.test`); routers.b.entrypoints=websecure",
            ["https://a.test:80"]
        ),
        (
            "\(site); \(admin); \(lan); routers.b.middlewares=lan@docker",
            ["http://a.test/admin:80 10.0.0.0/8", "http://a.test:80"]
        ),
    ]

    @Test(arguments: published) func routersBecomeEndpoints(labels: String, expected: [String]) throws {
        let translation = translate(labels)
        try expectEqual(routes(of: translation), expected)
        #expect(translation.diagnostics.filter { $0.severity == .warning } == [])
    }

    @Test func warnsThatAPlainRouterBesideATLSRouterRedirects() throws {
        let translation = translate("\(Self.site); routers.b.rule=Host(`a.test`); routers.b.tls=true")
        try expectEqual(routes(of: translation), ["https://a.test:80"])
        #expect(translation.diagnostics.contains { $0.message.contains("redirected to HTTPS") })
    }

    @Test func middlewaresBecomeSettings() throws {
        let hash = "$2y$05$" + String(repeating: "a", count: 53)
        let labels = [
            Self.admin, "routers.b.middlewares=all", "middlewares.all.chain.middlewares=u, s, h, c, b",
            "middlewares.u.basicauth.users=ann:\(hash.replacing("$", with: "$$"))", "middlewares.c.compress=true",
            "middlewares.s.stripprefix.prefixes=/admin", "middlewares.h.headers.STSSeconds=9",
            "middlewares.h.headers.customRequestHeaders.X-A=b", "middlewares.b.buffering.maxRequestBodyBytes=2000",
        ]
        var expected = Endpoint.HTTP(limits: "2000", proxyUpstreamHeaders: ["X-A": "b"])
        expected.proxyUpstreamHeaders["X-Forwarded-Prefix"] = "/admin"
        expected.proxyUpstreamHeaders["X-Real-Ip"] = "{http.request.remote.host}"
        expected.path = "/admin"
        expected.stripsPath = true
        expected.compresses = true
        expected.users = ["ann": hash]
        expected.headers = ["Strict-Transport-Security": "max-age=9"]
        let app = try AppSpec(translate(labels.joined(separator: "; ")).document).app
        #expect(app.services[0].endpoints.map(\.http) == [expected])
    }

    private static let withheld: [String] = [
        "routers.a.middlewares=auth@file", "routers.a.middlewares[0]=auth", "routers.a.tls.options=mtls@file",
        "routers.a.entrypoints=web; routers.a.middlewares=m; middlewares.m.redirectscheme.scheme=https",
        "routers.a.entrypoints=vpn", "routers.a.service=api@internal",
        "routers.a.middlewares=m; middlewares.m.forwardauth.address=http://auth",
        "routers.a.middlewares=m; middlewares.m.basicauth.users=ann:$$apr1$$a$$b",
        "routers.a.middlewares=m; middlewares.m.basicauth.users=",
        "routers.a.middlewares=m; middlewares.m.chain.middlewares=m",
        "routers.a.middlewares=m; middlewares.m.headers.customrequestheaders.Remote-User=",
        "routers.a.middlewares=lan; \(lan); middlewares.lan.ipallowlist.ipstrategy.depth=1",
        "routers.a.middlewares=lan,m; \(lan); middlewares.m.ipallowlist.sourcerange=10.0.0.1",
        "\(admin); routers.b.middlewares=auth@file", "\(admin); routers.b.service=noop@internal",
        "\(admin) && ClientIP(`10.0.0.1`)", "\(admin) && !Method(`POST`)", "\(admin) &&; routers.b.middlewares=m",
        "routers.b.rule=Host(`a.test`); routers.b.tls=true; routers.b.middlewares=auth@file",
        "routers.b.rule=HostRegexp(`.+`); routers.b.middlewares=auth@file",
    ]

    @Test(arguments: withheld) func routeIsNotPublishedWithoutItsProtection(labels: String) throws {
        let translation = translate("\(Self.site); \(labels)")
        try expectEqual(routes(of: translation), [])
        #expect(translation.diagnostics.contains { $0.message.contains("is not published") })
    }

    @Test func openRouteDoesNotTakeRequestsFromProtectedOne() throws {
        let both = "\(Self.site); \(Self.admin); \(Self.lan)"
        let outranked = translate("\(both); routers.a.middlewares=lan; routers.a.priority=99")
        try expectEqual(routes(of: outranked), ["http://a.test:80 10.0.0.0/8"])
        // This prefix also protects /admin.php.
        let partial = translate("\(both.replacing("/admin/", with: "/admin")); routers.b.middlewares=lan")
        try expectEqual(routes(of: partial), ["http://a.test/admin:80 10.0.0.0/8"])
    }

    @Test func servicesShareHostAndMiddlewares() throws {
        let api =
            "api: {image: x, expose: [81], deploy: {labels: ['traefik.http.\(Self.admin)', traefik.http.routers.b.middlewares=lan, traefik.enable=true]}"
        let labels = "\(Self.site); \(Self.lan)"
        try expectEqual(
            routes(of: translate(labels, other: api + "}")),
            [
                "http://a.test/admin:81 10.0.0.0/8", "http://a.test:80",
            ]
        )
        let replaced = translate(labels, other: api + ", x-ports: ['b.test:81/http']}")
        try expectEqual(routes(of: replaced), ["http://a.test:80", "http://b.test:81"])
    }

    @Test func traefikItselfIsRefusedWithOneRemedy() {
        let proxy = "proxy: {image: 'traefik:v3', volumes: ['/var/run/docker.sock:/var/run/docker.sock']}"
        let errors = translate(Self.site, other: proxy).diagnostics.filter { $0.severity == .error }
        #expect(errors.map { $0.message.contains("profiles: [traefik]") } == [true])
    }

    @Test(arguments: [
        (
            "command: '--entryPoints.e.address=:8443 --entryPoints.e.http.middlewares=lan'",
            ["https://a.test:80 10.0.0.0/8"]
        ),
        ("environment: {TRAEFIK_ENTRYPOINTS_WEB_HTTP_MIDDLEWARES: auth@file}", []),
        ("command: '--entryPoints.web.address=10.0.0.1:80'", []),

        ("volumes: ['./traefik.yml:/traefik.yml']", []),
        ("init: true", ["http://a.test:80"]),
        ("command: --configFile=/static.yml", []),
        ("volumes: [/etc/traefik:/etc/traefik]", []),
    ])
    func settingsOfTraefikApplyAfterItIsLeftOut(keys: String, expected: [String]) throws {
        let proxy =
            "proxy: {image: traefik, profiles: [traefik], ports: ['80:80', '443:8443'], labels: ['traefik.http.\(Self.lan)'], \(keys)}"
        try expectEqual(routes(of: translate(Self.site, other: proxy)), expected)
    }

    @Test(arguments: [nil, "false", "0", "true"] as [String?])
    func routerWithoutEnableNeedsATraefikThatExposesIt(setting: String?) throws {
        let proxy = setting.map {
            "proxy: {image: traefik, profiles: [t], ports: ['80:80'], command: --providers.docker.exposedByDefault=\($0)}"
        }
        let translation = translate(Self.site, other: proxy ?? "", isEnabled: false)
        try expectEqual(routes(of: translation), setting == "true" ? ["http://a.test:80"] : [])
        #expect(translation.diagnostics.contains { $0.message.contains("traefik.enable=true") } == (setting != "true"))
    }
}
