import StellarAPI
import SwiftProtobuf

/// The requests that several steps of a deploy's preparation need. Each is sent at most once.
struct DeployLookups: Sendable {
    let client: ClusterClient
    private let app: String
    private var knownApp: ApplicationApp??
    private var knownImageNames: Set<String>?
    private var knownImages: [String: ImagesLookUpResponse] = [:]

    init(client: ClusterClient, app: String) {
        self.client = client
        self.app = app
    }

    /// The deployed app; nil if it is new.
    mutating func currentApp() async throws -> ApplicationApp? {
        if let knownApp { return knownApp }
        let current = try await client.existingApp(app)
        knownApp = .some(current)
        return current
    }

    mutating func imageNames() async throws -> Set<String> {
        if let knownImageNames { return knownImageNames }
        let names = try await client.imageNames()
        knownImageNames = names
        return names
    }

    /// Finds out whether an image was pushed for the app, and whether its registry has it.
    mutating func image(named name: String) async throws -> ImagesLookUpResponse {
        if let known = knownImages[name] { return known }
        let request = ImagesPushStart.with {
            $0.name = name
            $0.app = app
        }
        let found = try await client.query { try await $0.images.lookUp(request) }
        knownImages[name] = found
        return found
    }
}
