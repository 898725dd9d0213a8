import StellarCompose
import StellarCore
import StellarTestKit
import Testing

/// Which name, variables and nodes a project gets at a site.
struct SiteLoadingTests {
    private func load(
        _ site: String = "berlin",
        isSelected: Bool = true,
        environment: String? = nil,
        name: String = "shop",
        service: String = ""
    ) async throws -> Result<ComposeProject, ComposeError> {
        let files = [
            ".env": "BASE=dev.test\nPASSWORD=shared\nURL=pg://${PASSWORD}@${SITE}",
            ".env.staging": "BASE=staging.test", "other.env": "OTHER=1",
            "sites/\(site).env": "PASSWORD=own\nHOST=${SITE}.${BASE}\nSITE=wrong",
            "sites/staging/\(site).env": "HOST=${SITE}.${BASE}",
            "compose.yaml": """
            name: \(name)
            services:
              web: {image: a, env_file: .env, \(service)}
              db: {image: a, env_file: other.env, environment: {USED: "${PASSWORD}"}}
            """,
        ]
        return try await TemporaryDirectory.with { directory in
            _ = try await ChildProcess.check("mkdir", ["-p", "\(directory)/sites/staging"])
            for (name, text) in files { try TemporaryDirectory.write(text.utf8, to: "\(directory)/\(name)") }
            var options = ComposeProject.Options(environment: environment, variables: ["PASSWORD": "shell"])
            options.site = isSelected ? site : nil
            return Result { () throws(ComposeError) in try ComposeProject(directory: directory, options: options) }
        }
    }

    @Test func theSitesValuesWinEverywhere() async throws {
        let app = try await load().get().app
        #expect(app.name == "shop-berlin" && app.site?.project == "shop" && app.site?.name == "berlin")
        #expect(
            Set(app.service(named: "web")?.process.env ?? [])
                == ["BASE=dev.test", "PASSWORD=own", "URL=pg://own@berlin", "HOST=berlin.dev.test", "SITE=berlin"]
        )
        #expect(Set(app.service(named: "db")?.process.env ?? []) == ["OTHER=1", "USED=own"])
        #expect(app.services.allSatisfy { $0.placementPreference?.labels["site"] == "berlin" })
    }

    @Test func anEnvironmentHasItsOwnSiteFiles() async throws {
        let app = try await load(environment: "staging").get().app
        #expect(app.name == "shop-staging-berlin" && app.site?.project == "shop-staging")
        #expect(app.service(named: "web")?.process.env.contains("HOST=berlin.staging.test") == true)
    }

    @Test(arguments: [
        ("Berlin", "shop", "", "invalid site name"), ("staging", "shop", "", "environment staging"),
        (String(repeating: "a", count: 40), "shop", "", "too long"), ("berlin", "shop-${SITE}", "", "variable SITE"),
        ("berlin", "shop", "x-stellar: {availability: once}", "whenever its site is offline"),
        ("berlin", "shop", "ports: [{published: 81, target: 80, mode: ingress}]", "every site"),
        ("berlin", "shop", "deploy: {placement: {constraints: [node.labels.site == paris]}}", "another site"),
    ])
    func whatWouldTieSitesTogetherIsRefused(site: String, name: String, service: String, text: String) async throws {
        let result = try await load(site, name: name, service: service)
        let error = #expect(throws: ComposeError.self) { try result.get() }
        #expect(error?.description.contains(text) == true, "\(String(describing: error))")
    }

    @Test func aServiceWithNamesAndLabelsStaysAtItsSite() async throws {
        let nodes = [
            Node(id: "named", labels: ["site": "berlin"]), Node(id: "fast", labels: ["site": "berlin", "disk": "ssd"]),
            Node(id: "slow", labels: ["site": "berlin"]), Node(id: "far", labels: ["site": "paris", "disk": "ssd"]),
        ]
        let service = "x-machines: [named], deploy: {placement: {constraints: [node.labels.disk == ssd]}}"
        let app = try await load(service: service).get().app
        let web = try #require(app.service(named: "web"))
        #expect(Placement.candidates(for: web, among: nodes).map(\.id) == ["named", "fast"])
        #expect(app.nodesNamed(outside: ["named", "fast"]).isEmpty)
        #expect(app.nodesNamed(outside: ["fast"]).map { "\($0.service) \($0.node)" } == ["web named"])
    }

    @Test func anUnpinnedServiceStaysAtItsSite() async throws {
        let nodes = [("one", "berlin"), ("two", "berlin"), ("far", "paris")].map { Node(id: $0, labels: ["site": $1]) }
        let app = try await load(service: "x-stellar: {node: one}").get().app
        var web = try #require(app.service(named: "web"))
        #expect(Placement.candidates(for: web, among: nodes).map(\.id) == ["one"])
        web.node = nil
        #expect(Placement.candidates(for: web, among: nodes).map(\.id) == ["one", "two"])
    }

    @Test func anUnsetVariablePointsToTheSites() async throws {
        let warnings = try await load(isSelected: false).get().diagnostics.map(\.message)
        #expect(warnings.contains { $0.contains("SITE is not set") && $0.contains("add --sites") }, "\(warnings)")

        let result = try await load(isSelected: false, service: #"hostname: "${SITE:?}""#)
        let error = #expect(throws: ComposeError.self) { try result.get() }
        #expect(error?.description.contains("add --sites") == true, "\(String(describing: error))")

        let atSite = try await load(service: #"hostname: "a${OTHER}""#).get().diagnostics.map(\.message)
        #expect(atSite.contains { $0.contains("OTHER is not set") && !$0.contains("--sites") }, "\(atSite)")
    }
}
