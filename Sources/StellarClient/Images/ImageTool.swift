import StellarAPI
import StellarCompose
import StellarCore
import StellarPlatform
import StellarTransfer

/// The user's Docker, Podman or Buildah.
struct ImageTool: Sendable {
    /// A name to look up in `PATH`, or a path.
    let program: String
    /// Whether the program is known to be Docker's own CLI. Podman is often installed under that name.
    private(set) var isDockerCLI = false
    private var needsLoad = false
    /// The output of the tool's `version` command.
    private(set) var versionText = ""
    var isBuildah: Bool { program.hasSuffix("buildah") }
    private var isDocker: Bool { program.hasSuffix("docker") }

    init(program: String) { self.program = program }

    /// The installed tools, in order of preference.
    private static func installed(_ chosen: String?) throws -> [Self] {
        let name = chosen ?? environmentVariable("STELLAR_BUILDER")
        let names = name.map { [$0] } ?? ["docker", "podman", "buildah"]
        if let tools = names.filter(LocalProgram.isInstalled).map(Self.init).nonEmpty { return tools }
        if let name {
            let setting = chosen == nil ? "STELLAR_BUILDER" : "the builder"
            throw StellarError(.invalidArgument, "\(setting) is \(quoted(name)), which is not installed")
        }
        #if os(macOS)
        let advice = "install Docker Desktop, OrbStack or Podman Desktop"
        #else
        let advice = "install one, for example with: apt install buildah"
        #endif
        throw StellarError(.unknown, "this needs Docker, Podman or Buildah on this machine; \(advice)")
    }

    /// The first tool that works. Docker, for example, is often installed without a running daemon.
    static func forBuilding(_ chosen: String?) async throws -> Self {
        let tools = try installed(chosen)
        // `docker info` would start every plugin.
        for var tool in tools {
            guard let version = try await LocalProgram.output(of: [tool.program, "version"]) else { continue }
            tool.versionText = version
            tool.isDockerCLI = tool.isDocker && version.contains(" Context:")
            tool.needsLoad = try await tool.mayUseOtherBuilder()
            return tool
        }
        let name = tools[0].program
        throw StellarError(
            .unknown,
            "\(name) does not work; run \"\(name) info\" to see why, or install Podman or Buildah"
        )
    }

    /// The first tool that has an image, and its description of the image.
    static func having(_ image: String, _ chosen: String?) async throws -> (tool: Self, details: JSONNode) {
        let tools = try installed(chosen)
        for tool in tools {
            if let details = try await tool.inspect(image) { return (tool, details) }
        }
        let names = tools.map(\.program).joined(separator: " or ")
        throw StellarError(
            .notFound,
            "\(quoted(image)) is not an archive, an OCI layout directory, or an image of \(names) on this machine"
        )
    }

    /// Runs the tool without any output, and returns whether it has succeeded.
    func succeeds(_ arguments: [String]) async throws -> Bool {
        try await LocalProgram.run([program] + arguments, output: .discarded, errors: .discarded)
    }

    /// Whether `docker build` may leave the image in the cache of a buildx builder, unless it gets `--load`.
    private func mayUseOtherBuilder() async throws -> Bool {
        guard isDockerCLI else { return false }
        // Only this variable, or the alias of `docker buildx install`, selects another builder than the built-in one.
        let directory = environmentVariable("DOCKER_CONFIG")?.nonEmpty ?? "\(environmentVariable("HOME") ?? "")/.docker"
        let settings = try? ImageArchive.document(Data(contentsOf: URL(filePath: "\(directory)/config.json")))
        guard environmentVariable("BUILDX_BUILDER") != nil || settings?["aliases"] != nil else { return false }
        // The legacy builder rejects the flag. Asking takes almost as long as a cached build.
        return try await LocalProgram.output(of: [program, "build", "--help"])?.contains("--load") == true
    }

    /// The arguments of env(1) for a build. Docker's attestations differ in every build, so an unchanged image would get a
    /// new digest. For its Git information, buildx would run Git in the context, whose configuration can name programs.
    private static let environment = [
        "-u", "BUILDX_GIT_LABELS", "BUILDX_NO_DEFAULT_ATTESTATIONS=1", "BUILDX_GIT_INFO=false",
    ]

    /// Builds an image, and returns its ID, which identifies it even if another build moves its name.
    ///
    /// - Parameter usesLocalImages: Only Docker's built-in builder sees them.
    /// - Parameter isChecked: Whether to use only the Dockerfile and images that ``checkMounts(of:platform:log:)`` saw.
    func build(
        _ service: ServiceBuild,
        tags: [String],
        platform: String,
        usesLocalImages: Bool,
        isChecked: Bool,
        log: inout BuildLog
    ) async throws -> String {
        let build = service.settings
        var arguments = ["build", "--platform=\(platform)"] + tags.map { "--tag=\($0)" }
        // The OCI format, which is the default of Podman and Buildah, drops HEALTHCHECK.
        if !isDocker {
            arguments += ["--layers", "--format=docker"]
        } else if needsLoad {
            arguments.append("--load")
        }
        if let target = build.target { arguments.append("--target=\(target)") }
        arguments += build.args.map { "--build-arg=\($0)" }
        arguments += build.additionalContexts.map { "--build-context=\($0)=\($1)" }
        arguments += build.ssh.map { "--ssh=\($0)=\($1)" }
        arguments += build.extraHosts.map { "--add-host=\($0.name):\($0.address)" }
        if let network = build.network, network != "default" { arguments.append("--network=\(network)") }
        if let size = build.sharedMemory { arguments.append("--shm-size=\(size)") }
        // Both builders read -1 as unlimited.
        arguments += build.ulimits.map {
            "--ulimit=\($0.name)=\(Int64(bitPattern: $0.soft)):\(Int64(bitPattern: $0.hard))"
        }
        // Buildah's option of this name takes a repository that holds its own kind of cache.
        if isDocker { arguments += build.cacheImages.map { "--cache-from=\($0)" } }
        if isChecked {
            arguments.append("--pull-never")
        } else if build.pullsBaseImages {
            arguments.append(isDocker ? "--pull" : "--pull=always")
        }
        // The cache of Buildah 1.28 misses changes in a mounted context.
        let mountsContext = build.additionalContexts.keys.contains { service.dockerfile?.contents.mounts($0) ?? true }
        if build.ignoresCache || mountsContext && !isDocker { arguments.append("--no-cache") }
        return try await ScratchDirectory.during { directory in
            // Only this user can enter the directory.
            for (id, value) in service.secrets {
                try Data(value).write(to: URL(filePath: "\(directory)/secret-\(id)"))
                arguments.append("--secret=id=\(id),src=\(directory)/secret-\(id)")
            }
            arguments += try fileOptions(for: service, in: directory, isChecked: isChecked)
            if !isDockerCLI { arguments += try await policyOptions(in: directory) }
            let context: String = try service.envFile?.copy(build.context, to: "\(directory)/context") ?? build.context
            arguments += ["--iidfile=\(directory)/id", "--", context]
            let environment = (usesLocalImages ? ["-u", "BUILDX_BUILDER"] : []) + Self.environment
            let isBuilt = try await withTaskCancellationHandler {
                try await log.run(["env"] + environment + [program] + arguments)
            } onCancel: {
                // This process may be killed before the builder has stopped.
                for id in service.secrets.keys { unlink("\(directory)/secret-\(id)") }
            }
            let written = String(decoding: (try? FileBytes.read("\(directory)/id", limit: 100)) ?? [], as: UTF8.self)
            guard isBuilt, let id = written.split(whereSeparator: \.isWhitespace).first else {
                let message =
                    "\(program) could not build \(service.service) from \(build.context); nothing was deployed"
                throw BuildError(service: service.service, description: message, log: log.lines)
            }
            return String(id)
        }
    }

    /// Selects the Dockerfile and the ignore file, and keeps the cache of Podman and Buildah from using old values of build
    /// arguments.
    private func fileOptions(for build: ServiceBuild, in directory: String, isChecked: Bool) throws -> [String] {
        let needsLabels = !isDocker && build.dockerfile?.contents.hasArguments ?? !build.settings.args.isEmpty
        let labelled = needsLabels ? build.dockerfile?.contents.withArgumentLabels : nil
        let cache = needsLabels && labelled == nil ? ["--no-cache"] : []
        guard let (path, contents) = build.dockerfile else {
            return (build.settings.dockerfile.map { ["--file=\($0)"] } ?? []) + cache
        }
        let copy = "\(directory)/Dockerfile"
        let text = labelled ?? (isChecked ? contents.normalizedText : nil) ?? build.settings.inlineDockerfile
        try (text.map { Data($0.utf8) } ?? Data(contentsOf: URL(filePath: path ?? ""))).write(to: URL(filePath: copy))
        // BuildKit reads the ignore file beside the Dockerfile. Docker's legacy builder reads only the context's.
        let endings = (isDocker ? [] : [".containerignore"]) + [".dockerignore"]
        let candidates = [path, build.settings.context + "/"].compactMap(\.self).flatMap { start in
            endings.map { start + $0 }
        }
        let own = candidates.lazy.compactMap { try? FileBytes.read($0, limit: AppFile.maximumSize) }.first ?? []
        let clutter =
            Clutter.patterns.map { "\n**/\($0)" }.joined() + build.excludedFiles.map { "\n/\($0)" }.joined()
        try Data(own + clutter.utf8).write(to: URL(filePath: "\(copy).dockerignore"))
        return ["--file=\(copy)"] + cache + (isDocker ? [] : ["--ignorefile=\(copy).dockerignore"])
    }

    /// Podman and Buildah accept any file as a base image, as in `FROM tarball:/backup.tar`. This returns the options for a copy
    /// of the user's policy that allows only registries and the image store (containers-policy.json(5)).
    func policyOptions(in directory: String) async throws -> [String] {
        let option = "--signature-policy=\(directory)/policy.json"
        if !isBuildah, try await !succeeds(["build", option, "--help"]) { return [] }
        let paths = ["\(environmentVariable("HOME") ?? "")/.config", "/etc", "/usr/share"].map {
            "\($0)/containers/policy.json"
        }
        let limit = 1 << 20
        guard let bytes = paths.lazy.compactMap({ try? FileBytes.read($0, limit: limit) }).first else { return [] }
        guard let policy = try? JSONReader.read(bytes, maximumSize: limit), let fallback = policy["default"] else {
            throw StellarError(
                .unknown,
                "containers/policy.json of \(program) is not valid; see: man containers-policy.json"
            )
        }
        let transports = ["docker", "containers-storage"].map { name in
            var scopes = policy["transports"]?[name]?.objectMembers ?? []
            if !scopes.contains(where: \.name.isEmpty) { scopes.append(JSONNode.Member("", fallback)) }
            return JSONNode.Member(name, JSONNode(.object(scopes)))
        }
        let text =
            #"{"default": [{"type": "reject"}], "transports": \#(JSONNode(.object(transports)).text(indented: false))}"#
        try text.write(toFile: "\(directory)/policy.json", atomically: false, encoding: .utf8)
        return [option]
    }
}
