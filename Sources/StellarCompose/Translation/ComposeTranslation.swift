package import StellarCore

/// A read-only mount of a path in the project that no container writes to.
package struct ContentMount: Sendable {
    package var service: String
    /// The mount as a volume, which it becomes if the cluster has data for it that the project lacks.
    package var volume: Volume
}

/// Docker's behavior in the cases where only the cluster can tell whether it is safe.
package struct DeployFallbacks: Sendable {
    /// The services with `build` whose `image` is used instead if a registry has it.
    package var pullableServices: Set<String> = []
    /// The directory that a missing file becomes if the cluster lacks it too, by the name of the file's volume.
    package var directories: [String: (volume: String, isShared: Bool)] = [:]
    /// The volumes that are one, unless the cluster already has them apart.
    package var aliases: [VolumeAliases] = []
}

/// A compose project as a Stellar app file. `Docs/Guides/Compose.md` describes the rules.
package struct ComposeTranslation: Sendable {
    /// The app's name, which is the project's name as a DNS label.
    package let name: String
    /// The app file. Its offsets point into the project's sources, and its relative paths start at the project directory.
    package let document: JSONNode
    /// The messages from loading, translating and validating. The app is usable only if none is an error.
    package let diagnostics: [Diagnostic]
    private(set) var contentMounts: [ContentMount] = []
    private(set) var requirements: [Diagnostic] = []
    private(set) var fallbacks = DeployFallbacks()
    private(set) var unscopedVolumes: Set<String> = []

    /// Translates a project.
    package init(_ project: ComposeModel, files: any ProjectFiles) {
        var translator = ProjectTranslator(project, files: files)
        name = translator.names.app
        guard project.root.value != .null else {
            document = project.root
            diagnostics = project.diagnostics
            return
        }
        document = translator.translate(appName: name)
        contentMounts = translator.contentMounts
        var found = project.diagnostics + translator.diagnostics.all
        do {
            let app: App = try AppSpec(document, bytes: project.sources.text).app
            for index in translator.fallbacks.aliases.indices {
                translator.fallbacks.aliases[index].findMounts(in: app)
            }
        } catch {
            found += translator.locate(error, unlessAmong: found, in: project.sources)
        }
        diagnostics = found.merged
        requirements = translator.diagnostics.requirements.merged
        fallbacks = translator.fallbacks
        unscopedVolumes = translator.unscopedVolumes
    }
}

/// Translates the top level of a compose file, and holds what the services need to know about each other.
struct ProjectTranslator {
    let root: ComposeValue
    let inactiveServices: [String]
    /// The project's name, as Docker Compose spells it.
    let name: String
    let directory: String
    let files: any ProjectFiles
    let home: String?
    private(set) var mountedPaths: MountedPaths
    let references: ServiceReferences
    /// The services and the jobs.
    let services: [ComposeValue]
    /// The services of all profiles.
    let declaredServices: [ComposeValue]
    var diagnostics = Diagnostics()
    var fallbacks = DeployFallbacks()
    var contentMounts: [ContentMount] = []
    /// The compose name or path behind each volume name that has been given out.
    var volumeSources: [String: String] = [:]
    /// See `App.unscopedVolumes`.
    var unscopedVolumes: Set<String> = []
    /// The service that each DNS name belongs to, by the name in lower case.
    var nameOwners: [String: String] = [:]

    var names: ComposeNames { ComposeNames(project: name) }

    init(_ project: ComposeModel, files: any ProjectFiles) {
        let root = ComposeValue(node: project.root, offset: project.root.offset, keys: [])
        self.root = root
        inactiveServices = project.inactiveServices
        name = project.name
        directory = project.directory
        self.files = files
        home = project.environment["HOME"].flatMap { $0.pathParts.isEmpty ? nil : $0 }
        services = Normalizer.serviceSections.flatMap { root[$0]?.entries ?? [] }
        declaredServices = ComposeValue(node: project.declaredServices, path: "services", offset: 0).entries
        references = ServiceReferences(of: services, hasSecrets: root["secrets"] != nil)
        mountedPaths = MountedPaths(files: files)
        mountedPaths.add(findMountedPaths())
        fallbacks.aliases = findVolumeAliases()
    }

    mutating func translate(appName: String) -> JSONNode {
        diagnostics.check(
            root,
            reads: ["name", "services", "volumes", "networks", "secrets", "configs", "jobs", "x-jobs", "x-stellar"],
            ignores: ["version"]
        )
        for service in services {
            for name in Set([service.key.lowercased(), names.service(service.key)]) {
                guard let other = nameOwners.updateValue(service.key, forKey: name) else { continue }
                diagnostics.refuse(service, "has the same name in Stellar as \(quoted(other)); rename one of them")
            }
        }
        if appName != Name.suggestion(for: name) {
            diagnostics.note(
                "The project's name is too long, so the app is named \(appName). To choose a name, use -p."
            )
        }
        var app = root.with(["name": root.with(appName), "services": root.with(.array([]))])
        let traefik = TraefikTranslator(self, declared: declaredServices)
        let endpoints = traefik.endpoints(diagnostics: &diagnostics)
        let unusable = traefik.unusableServers
        for var service in services {
            if let tool = unusable.contains(service.key) ? .traefik : DockerTool(service) {
                diagnostics.refuse(service, tool.advice, fix: tool.canBeLeftOut ? editsToLeaveOut(service) : [])
                // Advice about its other keys, such as the Docker socket, would mislead.
                service.node = service.with(["image": service["image"]?.node])
            }
            var translator = ServiceTranslator(service, in: self)
            for endpoint in endpoints[service.key] ?? [] { translator.output.append(endpoint, to: "endpoints") }
            app.append(translator.translate(), to: "services")
            self = translator.project
        }
        for name in inactiveServices { app.append(root.with(names.service(name)), to: "inactive_services") }
        checkNetworks()
        requireVolumesAndImages()
        for secret in root["secrets"]?.entries ?? [] {
            guard let source = source(ofSecret: secret) else { continue }
            app.merge(secret.with(["secrets": secret.with([secret.key: source])]))
        }
        if let native = root["x-stellar"] { app.merge(native.node) }
        return app
    }

    /// The source of a secret's value; nil if the secret is unused, or is set with `sctl secrets set`.
    private mutating func source(ofSecret secret: ComposeValue) -> JSONNode? {
        diagnostics.check(
            secret,
            reads: ["file", "environment", "external", "name", "x-generate"],
            ignores: ["labels"]
        )
        guard references.uses(secret: secret.key) else {
            // A secret that only builds use stays on this machine.
            let grants = services.flatMap { $0["build"]?["secrets"]?.items ?? [] }
            if !grants.contains(where: { $0["source"]?.text == secret.key }) {
                diagnostics.ignore(secret, as: "unused secrets")
            }
            return nil
        }
        if secret["x-generate"]?.flag == true { return secret.with(["generate": secret.with(.bool(true))]) }
        if let file = secret["file"] { return secret.with(["file": file.node]) }
        return secret["environment"].map { secret.with(["environment": $0.node]) }
    }

    private mutating func checkNetworks() {
        for network in root["networks"]?.entries ?? [] {
            diagnostics.check(
                network,
                reads: ["name", "external", "internal", "driver", "driver_opts", "enable_ipv4", "enable_ipv6", "ipam"],
                ignores: ["attachable", "labels"]
            )
            for family in network.entries
            where ["enable_ipv4": false, "enable_ipv6": true][family.key] == (family.flag == true) {
                diagnostics.warn(family, "has no effect; services reach each other over IPv4")
            }
            for setting in network["ipam"]?.entries ?? [] where !setting.items.isEmpty && setting.text != "default" {
                diagnostics.warn(
                    setting,
                    "has no effect; addresses come from the cluster's range, so change any setting that names this subnet"
                )
            }
            if let driver = network["driver"], !["bridge", "overlay"].contains(driver.text) {
                diagnostics.refuse(driver, "is not supported; remove it and publish ports, or use network_mode: host")
            }
            for option in network["driver_opts"]?.entries ?? [] {
                guard let remedy = Self.replacement(forRestriction: option) else {
                    diagnostics.warn(option, "has no effect; all networks share the node's bridge and its settings")
                    continue
                }
                diagnostics.refuse(option, "is not supported; remove it, and \(remedy)")
            }
        }
    }

    /// How to get the effect of a bridge option that restricts traffic; nil for any other option.
    private static func replacement(forRestriction option: ComposeValue) -> String? {
        switch option.key.trimmingPrefix("com.docker.network.bridge.") {
        case "enable_icc" where option.flag != true: "give each service its own network"
        case "enable_ip_masquerade" where option.flag != true: "set internal: true"
        case "host_binding_ipv4" where option.text != "0.0.0.0": "put the address into each entry of \"ports\""
        default: nil
        }
    }

    /// Converts the errors of the app file's decoder. It leaves out a missing value whose cause is among `earlier`.
    func locate(_ errors: AppFileErrors, unlessAmong earlier: [Diagnostic], in sources: SourceMap) -> [Diagnostic] {
        errors.errors.compactMap { error in
            let index = error.path.firstMatch(of: /^services\[(\d+)\]/).flatMap { Int($0.1) }
            let service = index.flatMap { services.indices.contains($0) ? services[$0] : nil }
            let isExplained = earlier.contains { $0.severity == .error && $0.path.hasPrefix(service?.path ?? "") }
            let missing = ["is missing", "is empty", "the name is empty"]
            // why: only hides a repeated error
            if isExplained, missing.contains(where: { error.message.hasPrefix($0) }) { return nil }
            let offset = error.line.map { sources.offset(line: $0, column: error.column ?? 1) }
            guard let service else { return Diagnostic(.error, error.path, at: offset, error.message) }
            let key = service.entries.last { entry in offset.map(entry.contains(offset:)) ?? false }
            let field = error.path.drop { $0 != "." }
            if let key, key.key == "x-stellar" {
                return Diagnostic(.error, key.path + field, at: offset, error.message)
            }
            return Diagnostic(.error, key?.path ?? service.path + field, at: offset, error.message)
        }
    }
}

extension ComposeValue {
    fileprivate func contains(offset target: Int) -> Bool {
        if offset == target || node.offset == target { return true }
        if case .array = node.value { return items.contains { $0.contains(offset: target) } }
        return entries.contains { $0.contains(offset: target) }
    }
}
