import StellarCompose
import StellarCore
import StellarTestKit
import Testing

/// Tests volumes that have the same `name`, and those that belong to each replica by default.
struct VolumeAliasTests {
    private func load(
        _ services: String,
        volumes: String = "one: {name: files}, two: {name: files}"
    ) async throws -> ComposeProject {
        let text = "{name: shop, services: {\(services)}, volumes: {\(volumes)}}"
        return try await TemporaryDirectory.with { try ComposeProject(contents: Array(text.utf8), directory: $0) }
    }

    private func names(in app: App) -> [String] { app.services.flatMap(\.volumes).map(\.name) }

    private let pair = "a: {image: a, volumes: ['one:/d']}, b: {image: a, volumes: ['two:/d']}"

    @Test(arguments: [
        ("one: {name: files}, two: {name: files}", ["one", "one"]), ("one: {}, two: {name: shop_one}", ["one", "one"]),
        ("one: {name: files}, two: {name: other}", ["one", "two"]),
    ])
    func oneNameIsOneVolume(volumes: String, expected: [String]) async throws {
        try await expectEqual(names(in: load(pair, volumes: volumes).app), expected)
    }

    @Test(arguments: [(["two"], ["two", "two"]), (["one", "two"], ["one", "two"])])
    func existingVolumesStayInUse(existing: [String], expected: [String]) async throws {
        let project = try await load(pair)
        var app = project.app
        project.document.fallbacks.aliases[0].join(in: &app, existing: Set(existing))
        #expect(names(in: app) == expected)
        if existing.count == 2 { try await expectEqual(app, load(pair, volumes: "one: {}, two: {}").app) }
    }

    @Test func volumesThatCannotBeOneAreLeftToTheDeploy() async throws {
        let project = try await load(
            "a: {image: a, volumes: ['one:/d'], x-stellar: {node: n1}}, b: {image: a, volumes: ['two:/d'], x-stellar: {node: n2}}"
        )
        var app = project.app
        #expect(names(in: app) == ["one", "two"])
        project.document.fallbacks.aliases[0].join(in: &app, existing: [])
        #expect(throws: AppFileErrors.self) { try app.validate() }
    }

    @Test func aDumpStillReplacesItsVolume() async throws {
        let backup = "x-stellar: {backup: {dump: [a], restore: [b], replaces: [two]}}"
        let app = try await load("a: {image: a, volumes: ['one:/d']}, b: {image: a, volumes: ['two:/d'], \(backup)}")
            .app
        #expect(names(in: app) == ["one", "one"] && app.service(named: "b")?.backup.commands?.replaces == ["one"])
    }

    @Test func onlyAScopeThatIsNotStatedIsRecorded() async throws {
        let project = try await load(
            "a: {image: a, deploy: {mode: global}, volumes: ['one:/1', 'two:/2']}, b: {image: a, volumes: [/cache]}",
            volumes: "one: {}, two: {x-stellar: {scope: replica}}"
        )
        #expect(project.document.unscopedVolumes == ["one", "b-cache"])
    }
}
