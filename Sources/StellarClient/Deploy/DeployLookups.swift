import StellarAPI
package import StellarCompose
import StellarCore
import SwiftProtobuf

/// The requests that several steps of a deploy need. Each is sent at most once.
package struct DeployLookups: Sendable {
    let client: ClusterClient
    private var app: String
    private(set) var buildTarget: BuildTarget?
    private var knownApp: ApplicationApp??
    private var knownImageNames: Set<String>?
    private var knownImages: [String: ImagesLookUpResponse] = [:]

    package init(client: ClusterClient, app: String = "") {
        self.client = client
        self.app = app
    }

    /// Starts to find the builder and the nodes' platform, so that this overlaps with the other requests.
    package mutating func expectBuilds(with builder: LocalBuilder) {
        buildTarget = BuildTarget(for: builder, client: client)
    }

    /// Adds the files that the project's app was last deployed from to the options.
    package mutating func addRememberedFiles(
        to options: inout ComposeProject.Options,
        in directory: String
    ) async throws {
        options.pipes = options.pipes ?? PipeContents()
        let outline = ProjectOutline.load(in: directory, options: options)
        guard let name = outline.app, let project = outline.nameWithoutSite else { return }
        select(name)
        guard let deployed = try await currentApp()?.definition.decodedSpec else { return }
        options.remembered = FileSelection(of: deployed).map { ($0, project) }
    }

    /// Makes the lookups about an app, and forgets those about another one.
    mutating func select(_ name: String) {
        if name != app { (app, knownApp, knownImages) = (name, nil, [:]) }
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
