import StellarAPI
import StellarCompose
import StellarCore
import SwiftProtobuf

/// Makes a deploy use the images that another environment of its project is running.
struct Promotion: Sendable {
    /// The other environment's app, and the commit that it was deployed from.
    typealias Source = (app: String, commit: GitCommit?)

    let source: Source
    /// The source's image for each tag that the app gets. Only the app that owns a pushed image may run it.
    private(set) var copies: [String: String] = [:]
    /// The ``BuildRecord/settings(of:envFile:)`` of each service whose build is replaced.
    private(set) var settings: [String: [String: String]] = [:]

    /// Replaces the builds of an app with the other environment's images.
    ///
    /// - Parameter envFile: Returns the file that a service's own build would get as `.env`, given whether the source's got one.
    init(
        from name: String,
        to app: inout App,
        of document: AppDocument,
        client: ClusterClient,
        envFile: (Service, _ hasSourceOne: Bool) -> String?
    ) async throws {
        guard let base = document.compose?.baseName else {
            throw StellarError(.invalidArgument, "only a compose project has environments to promote from")
        }
        let source = Name.app(forProject: try ProjectEnvironment(name).project(for: base))
        guard source != app.name else {
            throw StellarError(
                .invalidArgument,
                "cannot promote \(source) to itself; name the target with --environment"
            )
        }
        guard let running = try await client.existingApp(source), let spec = running.definition.decodedSpec else {
            throw StellarError(.notFound, "cannot promote from \(name): this cluster has no app \(source)")
        }
        guard !running.updating, running.failure.outcome != .stopped else {
            let state = running.updating ? "is being deployed" : "runs a deploy that has failed"
            throw StellarError(
                .failedPrecondition,
                "cannot promote \(source), because it \(state). See: \(Remedy("why", source))"
            )
        }
        let provenance: Provenance? = Provenance(running.definition.provenance)
        self.source = (source, provenance?.commit)
        let record: BuildRecord = BuildRecord(of: source, in: provenance)
        for (index, service) in app.services.enumerated() {
            let digest = running.replicas.first { ContainerID($0.name)?.service == service.name }?.imageDigest.nonEmpty
            let tested = spec.service(named: service.name).flatMap { ImageReference($0.image) }
            guard let tested, let digest else {
                guard service.build != nil else { continue }
                throw StellarError(
                    .failedPrecondition,
                    "cannot promote \(service.name), because it is missing or stopped in \(source)"
                )
            }
            let own = ImageReference(service.image)
            let isSameRepository =
                own?.repository == tested.repository
                || tested.isPushed && own?.pushed(for: tested.owner)?.repository == tested.repository
            guard service.build != nil || isSameRepository else { continue }
            // Whoever may deploy the source must not choose any image for the target.
            guard isSameRepository || tested.owner == source else {
                throw StellarError(
                    .failedPrecondition,
                    "cannot promote \(service.name): \(source) runs \(ImageReference.shown("\(tested)")), which is not this project's build"
                )
            }
            if let build = service.build {
                let file: String? = envFile(service, record.hasEnvFile(for: service.name))
                settings[service.name] = BuildRecord.settings(of: build, envFile: file)
                try record.requireSame(settings[service.name] ?? [:], for: service.name, in: name)
            }
            app.services[index].build = nil
            if tested.owner != nil, let tag = tested.pushed(for: app.name)?.description {
                copies[tag] = tested.pinned(to: digest).description
                app.services[index].image = tag
            } else {
                app.services[index].image = tested.pinned(to: digest).description
            }
        }
    }
}

extension BuildRecord {
    /// A build argument, such as the address of an API, becomes part of the image.
    fileprivate func requireSame(_ settings: [String: String], for service: String, in environment: String) throws {
        let recorded: [String]? = differences(from: settings, of: service)
        let variable: [String] = settings.keys.filter { $0 == "target" || $0 == Self.envFile || $0.hasPrefix("args.") }
        guard let names = (recorded ?? variable.sorted()).nonEmpty?.joined(separator: ", ") else { return }
        let cause: String =
            recorded == nil
            ? "\(environment) has no record of the settings that it was built with: \(names). Deploy \(environment) again"
            : "\(environment) was built with other settings: \(names). Set them when the container runs"
        throw StellarError(
            .failedPrecondition,
            "cannot promote \(service), because \(cause), or deploy without --promote"
        )
    }
}
