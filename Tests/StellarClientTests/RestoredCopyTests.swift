import StellarAPI
import StellarCompose
import StellarCore
import StellarTestKit
import Testing

@testable import StellarClient

struct RestoredCopyTests {
    @Test func onlyACopyOfTheProjectCanBecomeItsEnvironment() async throws {
        try await TemporaryDirectory.with { directory in
            let file = "{name: store, services: {web: {image: web}}}"
            try TemporaryDirectory.write(file.utf8, to: "\(directory)/compose.yaml")
            try TemporaryDirectory.write("".utf8, to: "\(directory)/.env.staging")
            let project = try ComposeProject(directory: directory, options: .init(environment: "staging"))
            var deployed = App(name: "store-staging")
            for original in [nil, "blog"] {
                deployed.originalName = original
                #expect(throws: StellarError.self) { try project.checkFiles(against: deployed, isSameProject: false) }
            }
            deployed.originalName = "store"
            try project.checkFiles(against: deployed, isSameProject: false)
        }
    }
}
