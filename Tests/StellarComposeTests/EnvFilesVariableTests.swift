import StellarCompose
import StellarCore
import StellarTestKit
import Testing

struct EnvFilesVariableTests {
    @Test(arguments: [([], "qa"), (["a.env"], "a")] as [([String], String)])
    func theVariableIsTheDefaultOfTheOption(envFiles: [String], app: String) async throws {
        try await TemporaryDirectory.with { directory in
            let files = [
                "compose.yaml": "services: {web: {image: nginx}}", ".env": "COMPOSE_PROJECT_NAME=production",
                "a.env": "COMPOSE_PROJECT_NAME=a", "qa.env": "COMPOSE_PROJECT_NAME=qa",
            ]
            for (name, text) in files { try TemporaryDirectory.write(text.utf8, to: "\(directory)/\(name)") }
            let options = ComposeProject.Options(envFiles: envFiles, variables: ["COMPOSE_ENV_FILES": "a.env,qa.env"])
            try expectEqual(ComposeProject(directory: directory, options: options).app.name, app)
            #expect(ProjectOutline.load(in: directory, options: options).app == app)
        }
    }
}
