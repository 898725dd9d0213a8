import StellarAPI
import StellarClient
import StellarCompose
import StellarCore
import StellarPlatform
import StellarTransfer

/// The user's Docker, Podman or Buildah.
struct ImageTool {
    let program: Program
    /// Whether the program is known to be Docker's own CLI. Podman is often installed under that name.
    private var isDockerCLI = false
    private var needsLoad = false
    /// The output of the tool's `version` command.
    var versionText = ""
    /// The description that ``having(_:)`` has read.
    private(set) var inspected: (image: String, details: JSONNode)?
    var isBuildah: Bool { program.name.hasSuffix("buildah") }
    private var isDocker: Bool { program.name.hasSuffix("docker") }

    init(program: Program) { self.program = program }

    /// The installed tools, in order of preference. `STELLAR_BUILDER` selects one.
    private static func installed() throws -> [Self] {
        let names = environmentVariable("STELLAR_BUILDER").map { [$0] } ?? ["docker", "podman", "buildah"]
        let tools = names.map(Program.init).filter(\.isInstalled).map { Self(program: $0) }
        guard tools.isEmpty else { return tools }
        guard names.count > 1 else { throw Failure("STELLAR_BUILDER is \(quoted(names[0])), which is not installed") }
        #if os(macOS)
        let advice = "install Docker Desktop, OrbStack or Podman Desktop"
        #else
        let advice = "install one, for example with: apt install buildah"
        #endif
        throw Failure("this needs Docker, Podman or Buildah on this machine; \(advice)")
    }

    /// The first tool that works. Docker, for example, is often installed without a running daemon.
    static func forBuilding() throws -> Self {
        let tools = try installed()
        // Docker's attestations differ in every build, so an unchanged image would get a new digest.
        setenv("BUILDX_NO_DEFAULT_ATTESTATIONS", "1", 1)
        // Otherwise buildx runs Git in the context, whose configuration can name programs.
        setenv("BUILDX_GIT_INFO", "false", 1)
        unsetenv("BUILDX_GIT_LABELS")
        // `docker info` would start every plugin.
        for var tool in tools {
            let result = try tool.program.output(of: ["version"], input: [], isQuiet: true)
            guard result.status == 0 else { continue }
            tool.versionText = result.output
            tool.isDockerCLI = tool.isDocker && result.output.contains(" Context:")
            tool.needsLoad = try tool.mayUseOtherBuilder()
            try tool.removeLeftovers()
            return tool
        }
        let name = tools[0].program.name
        throw Failure("\(name) does not work; run \"\(name) info\" to see why, or install Podman or Buildah")
    }

    /// Removes the files and the temporary tag of each build during which sctl was killed. The files can include secrets.
    private func removeLeftovers() throws {
        let tags = ScratchDirectory.removeAbandoned().filter { $0.hasPrefix(TemporaryTags.prefix) }
        if !tags.isEmpty { _ = try program.run(["rmi"] + tags, isQuiet: true) }
    }

    /// The first tool that has an image.
    static func having(_ image: String) throws -> Self {
        let tools = try installed()
        for var tool in tools {
            guard let details = try tool.inspect(image) else { continue }
            tool.inspected = (image, details)
            return tool
        }
        let names = tools.map(\.program.name).joined(separator: " or ")
        throw Failure(
            "\(quoted(image)) is not an archive, an OCI layout directory, or an image of \(names) on this machine",
            status: .notFound
        )
    }

    /// Whether `docker build` may leave the image in the cache of a buildx builder, unless it gets `--load`.
    private func mayUseOtherBuilder() throws -> Bool {
        guard isDockerCLI else { return false }
        // Only this variable, or the alias of `docker buildx install`, selects another builder than the built-in one.
        let directory = environmentVariable("DOCKER_CONFIG")?.nonEmpty ?? "\(environmentVariable("HOME") ?? "")/.docker"
        let settings = try? ImageArchive.document(Data(contentsOf: URL(filePath: "\(directory)/config.json")))
        guard environmentVariable("BUILDX_BUILDER") != nil || settings?["aliases"] != nil else { return false }
        // The legacy builder rejects the flag. Asking takes almost as long as a cached build.
        return try program.output(of: ["build", "--help"], input: [], isQuiet: true).output.contains("--load")
    }

    /// Builds an image. The tool's output goes to stderr.
    ///
    /// - Parameter usesLocalImages: Only Docker's built-in builder sees them.
    /// - Parameter isChecked: Whether to use only the Dockerfile and images that ``checkMounts(of:platform:isQuiet:)`` saw.
    func build(
        _ service: ServiceBuild,
        tags: [String],
        platform: String,
        usesLocalImages: Bool,
        isChecked: Bool,
        isQuiet: Bool
    ) throws {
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
        if isChecked {
            arguments.append("--pull-never")
        } else if build.pullsBaseImages {
            arguments.append(isDocker ? "--pull" : "--pull=always")
        }
        // The cache of Buildah 1.28 misses changes in a mounted context.
        let mountsContext = build.additionalContexts.keys.contains { service.dockerfile?.contents.mounts($0) ?? true }
        if build.ignoresCache || mountsContext && !isDocker { arguments.append("--no-cache") }
        let temporaryTag = tags.last { $0.hasPrefix(TemporaryTags.prefix) }
        let isBuilt = try ScratchDirectory.with(note: temporaryTag ?? "") { directory in
            // Only this user can enter the directory.
            for (id, value) in service.secrets {
                try Data(value).write(to: URL(filePath: "\(directory)/secret-\(id)"))
                arguments.append("--secret=id=\(id),src=\(directory)/secret-\(id)")
            }
            arguments +=
                try fileOptions(for: service, in: directory, isChecked: isChecked)
                + (isDockerCLI ? [] : policyOptions(in: directory))
            arguments += ["--", build.context]
            let command = (usesLocalImages ? ["-u", "BUILDX_BUILDER"] : []) + [program.name] + arguments
            guard isQuiet else { return try Program("env").run(command) }
            // The tools' own --quiet also drops the output of a step that fails.
            let log = "\(directory)/log"
            if try Program("sh").run(["-c", #"exec env "$@" >"$0" 2>&1"#, log] + command) { return true }
            _ = try Program("cat").run([log])
            return false
        }
        guard isBuilt else {
            throw Failure(
                "\(program.name) could not build \(service.service) from \(build.context); nothing was deployed"
            )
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
            LocalNames.clutterPatterns.map { "\n**/\($0)" }.joined() + build.excludedFiles.map { "\n/\($0)" }.joined()
        try Data(own + clutter.utf8).write(to: URL(filePath: "\(copy).dockerignore"))
        return ["--file=\(copy)"] + cache + (isDocker ? [] : ["--ignorefile=\(copy).dockerignore"])
    }

    /// Podman and Buildah accept any file as a base image, as in `FROM tarball:/backup.tar`. This returns the options for a copy
    /// of the user's policy that allows only registries and the image store (containers-policy.json(5)).
    func policyOptions(in directory: String) throws -> [String] {
        let option = "--signature-policy=\(directory)/policy.json"
        guard try isBuildah || program.run(["build", option, "--help"], isQuiet: true) else { return [] }
        let paths = ["\(environmentVariable("HOME") ?? "")/.config", "/etc", "/usr/share"].map {
            "\($0)/containers/policy.json"
        }
        let limit = 1 << 20
        guard let bytes = paths.lazy.compactMap({ try? FileBytes.read($0, limit: limit) }).first else { return [] }
        guard let policy = try? JSONReader.read(bytes, maximumSize: limit), let fallback = policy["default"] else {
            throw Failure("containers/policy.json of \(program.name) is not valid; see: man containers-policy.json")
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
