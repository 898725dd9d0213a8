import StellarCompose
import StellarCore
import StellarTestKit
import Testing

/// Which files and variables a project gets from its environment, and from what its app remembers.
struct EnvironmentLoadingTests {
    private static let files = [
        ".env": "COMPOSE_PROJECT_NAME=shop\nCOMPOSE_FILE=compose.yaml:compose.override.yaml\nKEY=dev\nONLY=dev",
        ".env.staging": "KEY=staging", ".env.production": "KEY=production", "api/.env": "API=dev",
        "api/.env.staging": "API=staging", "api/.env.production": "API=production", "other.env": "KEY=other",
        "compose.override.yaml": "services: {web: {environment: {DEBUG: dev}}}",
        "compose.staging.yml": "services: {web: {environment: {OWN: staging}}}",
        "compose.yaml": """
        services:
          web:
            image: a
            env_file: [.env, api/.env]
            environment: {USED: "${KEY}${ONLY-}"}
            volumes: [./.env:/.env:ro]
            secrets: [all]
        secrets: {all: {file: .env}}
        """,
    ]

    private func load(
        _ environment: String?,
        remembering label: String? = nil
    ) async throws -> Result<ComposeProject, ComposeError> {
        try await TemporaryDirectory.with { directory in
            _ = try await ChildProcess.check("mkdir", ["\(directory)/api"])
            for (name, text) in Self.files { try TemporaryDirectory.write(text.utf8, to: "\(directory)/\(name)") }
            var options = ComposeProject.Options(environment: environment, variables: [:])
            var app = App(name: "shop")
            app.labels["stellar.files"] = label
            options.remembered = FileSelection(of: app).map { ($0, "shop") }
            return Result { () throws(ComposeError) in try ComposeProject(directory: directory, options: options) }
        }
    }

    @Test(arguments: [("staging", "shop-staging"), ("production", "shop")])
    func anEnvironmentTakesOnlyTheNameFromDevelopment(environment: String, name: String) async throws {
        let project = try await load(environment).get()
        let own = environment == "staging" ? ["OWN"] : []
        #expect(project.app.name == name)
        #expect(
            Set(project.app.services[0].process.env)
                == Set((["API", "KEY", "USED"] + own).map { "\($0)=\(environment)" })
        )
        let uploads = (project.files + project.secrets.values).map { String(decoding: $0, as: UTF8.self) }
        #expect(uploads.count == 2 && uploads.allSatisfy { $0.hasSuffix("KEY=\(environment)") }, "\(uploads)")
    }

    @Test(arguments: [
        ("-f compose.yaml", "USED=devdev"), ("-f compose.yaml --env-file other.env", "USED=other"),
        ("--environment production -f compose.yaml", "USED=production"),
    ])
    func rememberedFilesReplaceTheDefaults(label: String, expected: String) async throws {
        let variables = try await load(nil, remembering: label).get().app.services[0].process.env
        #expect(variables.contains(expected) && !variables.contains("DEBUG=dev"), "\(variables)")
    }

    @Test(
        arguments: [
            ("example", nil, "cannot be an environment"), ("Staging", nil, "invalid environment"),
            ("qa", nil, "Use one of: production, staging"),
            (nil, "-f compose.yaml -f gone.yaml", "this checkout lacks"),
            (nil, "-f compose.yaml --env-file ../x", "cannot remember"), (nil, "-f /etc/passwd", "cannot remember"),
            ("staging", "--environment staging -f compose.yaml --env-file .env.production", "cannot remember"),
            ("staging", "--environment staging -f compose.yaml --env-file .env", "cannot remember"),
        ] as [(String?, String?, String)]
    )
    func refuses(environment: String?, label: String?, message: String) async throws {
        let result = try await load(environment, remembering: label)
        let error = #expect(throws: ComposeError.self) { try result.get() }
        #expect(error?.description.contains(message) == true, "\(String(describing: error))")
    }
}
