import StellarCompose
package import StellarCore

/// Applies the options of a deploy that name services.
struct ServiceSelection: Sendable {
    /// The services that the deploy changes or removes; nil for the whole app.
    private(set) var services: Set<String>?
    /// The services that the user has named, without their dependencies.
    let named: Set<String>
    /// The services whose tags are looked up again.
    let pulls: [String]
    private let replicas: [(service: String, count: Int)]
    private let options: DeployOptions

    /// - Parameter composeName: The project's name as Docker Compose spells it; nil for an app file.
    init(_ options: DeployOptions, in app: App, composeName: String?) throws {
        func find(_ word: String, among names: [String], to verb: String) throws -> String {
            let key = String(word.trimmingPrefix("\(app.name)."))
            let service = composeName.map { ComposeNames(project: $0).service(key) } ?? key
            if names.contains(service) { return service }
            let isFile = [".yaml", ".yml", ".json"].contains { word.hasSuffix($0) }
            let advice = isFile ? "to deploy a file, put -f before it" : "use one of: \(names.joined(separator: ", "))"
            let subject = app.service(named: service) == nil ? app.name : "this deploy"
            throw StellarError(.invalidArgument, "\(subject) has no service \(quoted(word)) to \(verb); \(advice)")
        }
        let all = app.services.map(\.name)
        let named = Set(try options.services.sorted().map { try find($0, among: all, to: "select") })
        let wanted = options.includesDependencies ? named.union(named.flatMap(app.dependencies(of:))) : named
        let included = all.filter { wanted.isEmpty || wanted.contains($0) }
        self.options = options
        self.named = named
        services = wanted.nonEmpty
        pulls = try options.pull.sorted().flatMap { word in
            // Docker Compose spells it `--pull always`.
            ["all", "always"].contains(word) && !all.contains(word)
                ? included : [try find(word, among: included, to: "pull")]
        }
        replicas = try options.replicas.map { (try find($0.key, among: included, to: "scale"), $0.value) }
    }

    fileprivate func includes(_ service: Service) -> Bool { services?.contains(service.name) ?? true }

    /// The selected services whose numbers of replicas replace any earlier scaling, sorted by name.
    ///
    /// - Parameter setInCode: The services whose numbers do not come from a file.
    func statedReplicas(including setInCode: [Service]) -> [String] {
        Set(setInCode.filter { includes($0) && !$0.isGlobal }.map(\.name) + replicas.map(\.service)).sorted()
    }

    /// The builds of the selected services' images, and of their base images.
    ///
    /// - Parameter builds: All builds, with each base image before its users.
    func needed(_ builds: [ServiceBuild], by app: App) -> [ServiceBuild] {
        guard services != nil else { return builds }
        let images = app.services.filter(includes).map { ImageReference($0.image)?.pushed(for: app.name)?.description }
        return builds.reversed().reduce(into: []) { needed, build in
            if images.contains(build.image) || needed.contains(where: { !$0.names(for: build).isEmpty }) {
                needed.insert(build, at: 0)
            }
        }
    }

    /// Turns the project's spec into the one that the app has after this deploy.
    mutating func apply(to spec: inout AppSpec, over deployed: App?) {
        for (index, service) in spec.app.services.enumerated() {
            if let count = replicas.first(where: { $0.service == service.name })?.count {
                spec.app.services[index].replicas = count
                spec.servicesWithoutReplicas.remove(service.name)
            }
            if let old = deployed?.service(named: service.name) {
                countRecreations(of: &spec.app.services[index], after: old)
            }
        }
        guard services != nil else { return }
        let selected = spec.app.services.filter(includes)
        if options.removesOrphans {
            let declared = spec.inactiveServices.union(spec.app.services.map(\.name))
            services?.formUnion((deployed?.services ?? []).map(\.name).filter { !declared.contains($0) })
        }
        // The selected services come first, because the first mount of a volume says whether it needs the local files.
        spec.app.services = selected + (deployed?.services ?? []).filter { !includes($0) }
        spec.inactiveServices = []
        spec.app.labels[ProjectContent.untrackedLabel] = deployed?.labels[ProjectContent.untrackedLabel]
        spec.app.dropMissingDependencies()
    }

    /// Later deploys keep the count, because removing it would replace the containers again.
    private func countRecreations(of service: inout Service, after old: Service) {
        let isForced = options.recreates && (named.isEmpty || named.contains(service.name))
        service.process.recreations = old.process.recreations &+ (isForced ? 1 : 0)
    }
}

extension AppSpec {
    /// The spec with only these services and their dependencies. No names select all services.
    package func selecting(_ names: [String], composeName: String?) throws -> AppSpec {
        var options = DeployOptions()
        options.services = Set(names)
        let selection = try ServiceSelection(options, in: app, composeName: composeName)
        var spec = self
        spec.app.services = app.services.filter(selection.includes)
        return spec
    }
}
