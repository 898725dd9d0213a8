import StellarCore
import Testing

@testable import StellarRuntime

struct MissingImageTests {
    @Test(arguments: [
        ("web", "manifests/latest", true), ("web", "blobs/sha256:0", false),
        ("ghcr.io/a/web", "manifests/latest", false),
    ])
    func onlyAnImageThatDockerHubLacksMayBeLocal(name: String, path: String, suggestsPush: Bool) throws {
        let error = RegistrySession.notFound(path, of: try #require(ImageReference(name)), in: "registry")
        #expect(error.message.contains("sctl images push") == suggestsPush)
    }
}
