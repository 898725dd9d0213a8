import StellarCompose
import StellarCore
import StellarPlatform

// Old versions of Buildah and Podman let `RUN --mount` reach any file (CVE-2024-1753, CVE-2024-9675 and CVE-2024-11218).
extension ImageTool {
    static let upgradeAdvice = "build with Docker, or with at least Buildah 1.38.1 or Podman 5.3.2, as in Debian 13"

    var hasUnconfinedMounts: Bool {
        // Docker indents this line. A remote Podman's server comes last.
        guard let line = versionText.split(separator: "\n").last(where: { $0.hasPrefix("Version:") }) else {
            return false
        }
        let numbers = line.split { !$0.isNumber }.compactMap { Int($0) }
        return numbers.lexicographicallyPrecedes(isBuildah ? [1, 38, 1] : [5, 3, 2])
    }

    /// Pulls the images of a build, and checks that its mounts stay inside its inputs. The build must then pull nothing.
    ///
    /// - Throws: `DockerfileAccess.Doubt` if they may not.
    func checkMounts(of build: ServiceBuild, platform: String, log: inout BuildLog) async throws {
        guard let file = build.dockerfile?.contents else {
            throw DockerfileAccess.Doubt("its Dockerfile is missing or too large")
        }
        let access = try DockerfileAccess(of: file, contexts: build.settings.additionalContexts)
        try Self.refuseLinks(access.contextPaths, in: build.settings.context)
        for parent in [TemporaryFile.directory, "/var/tmp"] {
            for name in ["buildah-cache", "buildah-cache-\(geteuid())"] {
                try Self.refuseLinks(access.cachePaths, in: "\(parent)/\(name)")
            }
        }
        for image in access.images.union(build.contextImages).sorted() {
            let details = try await configuration(
                of: image,
                platform: platform,
                pulls: build.settings.pullsBaseImages,
                log: &log
            )
            guard details["config"]?["OnBuild"]?.arrayElements?.isEmpty ?? true else {
                throw DockerfileAccess.Doubt("the image \(image) has ONBUILD instructions")
            }
        }
    }

    private static func refuseLinks(_ paths: Set<String>, in directory: String) throws {
        for path in paths {
            var current = directory
            for part in path.pathParts {
                current += "/\(part)"
                var status = stat()
                guard lstat(current, &status) == 0 ? status.st_mode & S_IFMT != S_IFLNK : errno == ENOENT else {
                    throw DockerfileAccess.Doubt("it mounts \(current), which is a link or cannot be read")
                }
            }
        }
    }

    private func configuration(
        of image: String,
        platform: String,
        pulls: Bool,
        log: inout BuildLog
    ) async throws -> JSONNode {
        // Podman does not show ONBUILD, but shares its images with Buildah.
        let buildah = isBuildah ? self : ImageTool(program: "buildah")
        guard LocalProgram.isInstalled(buildah.program), !versionText.contains("Server:") else {
            throw DockerfileAccess.Doubt("checking its base images needs Buildah beside a local Podman")
        }
        func stored() async throws -> JSONNode? {
            let details = try await buildah.inspect(image)?["Docker"]
            return details?["architecture"]?.scalar == platform.pathParts.dropFirst().first ? details : nil
        }
        if !pulls, let details = try await stored() { return details }
        let isPulled = try await ScratchDirectory.during { directory in
            let options =
                try await ["--policy=always", "--platform=\(platform)"] + buildah.policyOptions(in: directory)
            return try await log.run([buildah.program, "pull"] + options + [image])
        }
        guard isPulled, let details = try await stored() else {
            let cause = log.lines.last.map { " (\($0))" } ?? ""
            throw DockerfileAccess.Doubt("the image \(image) could not be pulled for \(platform)\(cause)")
        }
        return details
    }
}
