import StellarAPI
import StellarClient
import StellarCompose
import StellarCore
import StellarPlatform

/// The user's Docker, Podman or Buildah.
struct ImageTool {
    private let program: Program
    private var isBuildah: Bool { program.name.hasSuffix("buildah") }
    private var isDocker: Bool { program.name.hasSuffix("docker") }

    /// The installed tools, in order of preference. `STELLAR_BUILDER` selects one.
    private static func installed() throws -> [Self] {
        let names = environmentVariable("STELLAR_BUILDER").map { [$0] } ?? ["docker", "podman", "buildah"]
        let tools = names.map(Program.init).filter(\.isInstalled).map(Self.init)
        guard tools.isEmpty else { return tools }
        guard names.count > 1 else { throw Failure("STELLAR_BUILDER is \(quoted(names[0])), which is not installed") }
        throw Failure(
            "this needs Docker, Podman or Buildah on this machine; install one, for example with: apt install buildah"
        )
    }

    /// The first tool that works. Docker, for example, is often installed without a running daemon.
    static func forBuilding() throws -> Self {
        let tools = try installed()
        if let tool = try tools.first(where: { try $0.program.run(["info"], isQuiet: true) }) { return tool }
        let name = tools[0].program.name
        throw Failure("\(name) does not work; run \"\(name) info\" to see why, or install Podman or Buildah")
    }

    /// The first tool that has an image.
    static func having(_ image: String) throws -> Self {
        let tools = try installed()
        for tool in tools {
            let inspect = tool.isBuildah ? ["inspect", "--type", "image"] : ["image", "inspect"]
            if try tool.program.run(inspect + [image], isQuiet: true) { return tool }
        }
        let names = tools.map(\.program.name).joined(separator: " or ")
        throw Failure(
            "\(quoted(image)) is not an archive, an OCI layout directory, or an image of \(names) on this machine",
            status: .notFound
        )
    }

    /// Builds an image. The tool's output goes to stderr.
    func build(_ service: ServiceBuild, tags: [String], platform: String) throws {
        let build = service.settings
        var arguments = ["build", "--platform=\(platform)"] + tags.map { "--tag=\($0)" }
        // The OCI format, which is the default of Podman and Buildah, drops HEALTHCHECK.
        if !isDocker {
            arguments += ["--layers", "--format=docker"]
        } else if environmentVariable("DOCKER_BUILDKIT") != "0",
            try program.run(["build", "--load", "--help"], isQuiet: true)
        {
            // Some buildx drivers otherwise leave the image in their cache. The legacy builder rejects this flag.
            arguments.append("--load")
        }
        if let target = build.target { arguments.append("--target=\(target)") }
        arguments += build.args.map { "--build-arg=\($0)" }
        arguments += build.additionalContexts.map { "--build-context=\($0)=\($1)" }
        arguments += build.ssh.map { "--ssh=\($0)=\($1)" }
        arguments += build.extraHosts.map { "--add-host=\($0.name):\($0.address)" }
        if let network = build.network, network != "default" { arguments.append("--network=\(network)") }
        if build.pullsBaseImages { arguments.append(isDocker ? "--pull" : "--pull=always") }
        // The cache of Buildah 1.28 misses changes in a mounted context.
        let mountsContext = build.additionalContexts.keys.contains { service.dockerfile?.contents.mounts($0) ?? true }
        if build.ignoresCache || mountsContext && !isDocker { arguments.append("--no-cache") }
        // Docker's attestations differ in every build, so an unchanged image would get a new digest.
        setenv("BUILDX_NO_DEFAULT_ATTESTATIONS", "1", 1)
        let isBuilt = try withTemporaryDirectory { directory in
            // Only this user can enter the directory.
            for (id, value) in service.secrets {
                try Data(value).write(to: URL(filePath: "\(directory)/secret-\(id)"))
                arguments.append("--secret=id=\(id),src=\(directory)/secret-\(id)")
            }
            arguments += try fileOptions(for: service, in: directory) + policyOptions(in: directory)
            return try program.run(arguments + ["--", build.context])
        }
        guard isBuilt else {
            throw Failure("\(program.name) could not build \(build.context); nothing was deployed")
        }
    }

    /// Selects the Dockerfile, and keeps the cache of Podman and Buildah from using old values of build arguments.
    private func fileOptions(for build: ServiceBuild, in directory: String) throws -> [String] {
        func option(forText text: String) throws -> [String] {
            try text.write(toFile: "\(directory)/Dockerfile", atomically: false, encoding: .utf8)
            return ["--file=\(directory)/Dockerfile"]
        }
        let named = build.settings.dockerfile.map { ["--file=\($0)"] } ?? []
        let plain = try build.settings.inlineDockerfile.map(option) ?? named
        guard !isDocker, build.dockerfile?.contents.hasArguments ?? !build.settings.args.isEmpty
        else { return plain }
        guard let (path, contents) = build.dockerfile, let text = contents.withArgumentLabels else {
            return plain + ["--no-cache"]
        }
        let candidates = path.map { ["\($0).containerignore", "\($0).dockerignore"] } ?? []
        let ignored = candidates.filter { (path: String) in access(path, F_OK) == 0 }.prefix(1)
        return try option(forText: text) + ignored.map { "--ignorefile=\($0)" }
    }

    /// Podman and Buildah accept any file as a base image, as in `FROM tarball:/backup.tar`. This returns the options for a copy
    /// of the user's policy that allows only registries and the image store (containers-policy.json(5)).
    private func policyOptions(in directory: String) throws -> [String] {
        let option = "--signature-policy=\(directory)/policy.json"
        // Podman is often installed under the name docker.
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

    /// Removes tags, if they exist. An image stays while it has another one.
    func untag(_ tags: [String]) { _ = try? program.run(["rmi"] + tags, isQuiet: true) }

    /// Exports an image, with uncompressed layers. Compressing all of them would take longer than sending the new ones.
    func export(_ image: String) throws -> ImageArchive {
        try withTemporaryDirectory { directory in
            let path = "\(directory)/image.tar"
            let arguments =
                isBuildah ? ["push", "--quiet", image, "docker-archive:\(path)"] : ["save", "-o", path, image]
            guard try program.run(arguments) else { throw Failure("\(program.name) could not export \(image)") }
            return try ImageArchive.open(path)
        }
    }
}

extension Verb {
    /// Builds an app's images, and pushes them.
    func buildAndPush(
        _ builds: [ServiceBuild],
        platform: String,
        app: String,
        progress: ProgressReporter.Mode
    ) async throws -> [PushResult] {
        let tool = try ImageTool.forBuilding()
        // Services with the same settings share a build. Two builds could differ, and would count as different code.
        var groups: [[ServiceBuild]] = []
        for build in builds where !groups.contains(where: { $0[0].settings == build.settings }) {
            groups.append(builds.filter { $0.settings == build.settings })
        }
        // A tag of its own identifies each result, even if another build moves the image's name meanwhile.
        let tags = groups.map { _ in "stellar-build:\(UInt64.random(in: 0 ... .max))" }
        defer { tool.untag(tags) }
        for (group, tag) in zip(groups, tags) {
            var build = group[0]
            console.note("Building \(build.image) for \(platform)".singleLine)
            // Pulling would replace the project's own base image with a registry's image of the same name.
            if build.settings.pullsBaseImages, builds.contains(where: { !build.names(for: $0).isEmpty }) {
                console.note("Not pulling its base images, because this project builds one of them")
                build.settings.pullsBaseImages = false
            }
            // For Buildah and Podman, a short name and its full form are different names.
            let names = Set(builds.flatMap { group.flatMap($0.names) }).flatMap {
                [$0, ImageReference($0)?.description ?? $0]
            }
            // Only Docker's default builder sees local images.
            if !names.isEmpty { unsetenv("BUILDX_BUILDER") }
            try tool.build(build, tags: group.map(\.image) + [tag] + names, platform: platform)
        }
        var results: [PushResult] = []
        for (group, tag) in zip(groups, tags) {
            let archive = try tool.export(tag)
            for build in group {
                let result = try await push(archive, as: build.image, app: app, progress: progress)
                console.note(result.summary)
                results.append(result)
            }
        }
        return results
    }
}
