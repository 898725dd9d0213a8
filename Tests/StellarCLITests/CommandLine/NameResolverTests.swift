import FoundationEssentials
import StellarCompose
import StellarTestKit
import Testing

@testable import StellarCLI

@Suite("Short names")
struct NameResolverTests {
    private static let file = """
        name: shop
        services:
          web: {image: "${TAG:?}", env_file: missing.env}
          shop: {image: a}
          blog: {image: a}
          my_db.test: {image: a, profiles: [tools]}
        volumes: {my_data: {}}
        """

    private func resolver(
        file: String = Self.file,
        name: String? = nil,
        environment: [String: String] = [:]
    ) async throws -> NameResolver {
        let project = try await TemporaryDirectory.with { directory in
            try Data(file.utf8).write(to: URL(filePath: "\(directory)/compose.yaml"))
            return ProjectOutline.load(in: directory, options: .init(name: name, variables: environment))
        }
        let apps = ["shop": ["web", "shop", "orphan"], "blog": ["main"]]
        return NameResolver(project: project, isNamed: name != nil, cluster: "prod") { apps[$0] }
    }

    @Test(arguments: [
        ("web", "shop.web"), ("web.1", "shop.web.1"), ("my_db.test", "shop.my-db-test"), ("orphan", "shop.orphan"),
        ("blog", "shop.blog"), ("shop", "shop.shop"), ("blog.main", "blog.main"), ("other", "other"),
    ])
    func servicesWin(name: String, expected: String) async throws {
        try await expectEqual(resolver().target(name, for: .read), expected)
    }

    @Test func changesRefuseAmbiguousNames() async throws {
        let resolver = try await resolver()
        for (name, use) in [("blog", NameResolver.Use.change), ("blog", .destroy), ("shop", .destroy)] {
            await #expect(throws: Failure.self) { try await resolver.target(name, for: use) }
        }
        try await expectEqual(resolver.target("shop", for: .change), "shop.shop")
        try await expectEqual(resolver.target("blog", for: .app), "blog")
        try await expectEqual(resolver.targets(["web", "shop.web"], for: .destroy), ["shop.web"])
        try await expectEqual(resolver.volume("my_data", for: .change), "shop.my-data")
    }

    @Test func aNamedProjectNeverSelectsAnotherApp() async throws {
        let resolver = try await resolver(name: "staging")
        try await expectEqual(resolver.target("blog", for: .destroy), "staging.blog")
        try await expectEqual(resolver.filter(nil, for: .app), "staging")
        await #expect(throws: Failure.self) { try await resolver.target("shop.web", for: .destroy) }
    }

    @Test func aBrokenProjectIsAnErrorIfTheVariableNamesItsEnvFiles() async throws {
        try await TemporaryDirectory.with { directory in
            let file = "\(directory)/compose.yaml"
            try TemporaryDirectory.write("name: ${NAME:?}".utf8, to: file)
            try TemporaryDirectory.write("A=1".utf8, to: "\(directory)/qa.env")
            var options = ComposeProject.Options(variables: ["COMPOSE_FILE": file])
            try expectValue(ProjectOption.load(named: nil, options: options).project.problem) { $0 != nil }
            options.variables?["COMPOSE_ENV_FILES"] = "\(directory)/qa.env"
            #expect(throws: Failure.self) { try ProjectOption.load(named: nil, options: options) }
        }
    }

    @Test(arguments: ["services: [", "name: ${NAME:?}"])
    func aBrokenFileHidesOnlyTheProjectsName(file: String) async throws {
        let broken = try await resolver(file: file)
        try await expectEqual(broken.target("shop.web", for: .destroy), "shop.web")
        #expect(throws: Failure.self) { try broken.app() }
        let named = try await resolver(file: file, environment: ["COMPOSE_PROJECT_NAME": "shop"])
        try await expectEqual(named.targets(["web", "blog"], for: .read), ["shop.web", "blog"])
    }

    @Test func optionsAfterTheCommandAreLeftToIt() {
        var arguments = ["-p", "x", "-a", "host", "--file=a", "-f", "b", "logs", "-f", "web"]
        let options = LeadingOptions.extract(from: &arguments)
        #expect(options == LeadingOptions(name: "x", files: ["a", "b"], cluster: ["-a", "host"]))
        #expect(arguments == ["-a", "host", "logs", "-f", "web"])
        arguments = ["deploy", "--pull", "-f", "a", "web"]
        #expect(LeadingOptions.extract(from: &arguments) == LeadingOptions(trailing: ["-f", "a"]))
        #expect(arguments == ["deploy", "--pull", "-f", "a", "web"])
    }
}
