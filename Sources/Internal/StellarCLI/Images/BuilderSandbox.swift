import StellarClient
import StellarCompose
import StellarCore
import StellarPlatform

/// Runs an old Buildah or Podman in a root directory that has only the system, the image store and one build's inputs.
///
/// Their `RUN --mount` can reach any file (CVE-2024-1753, CVE-2024-9675 and CVE-2024-11218). Checking the Dockerfile would not
/// help, because a base image can add mounts with `ONBUILD`. Covering the home directory would not either, because a
/// non-recursive mount of its parent uncovers it. bubblewrap would break `sudo` in builds.
struct BuilderSandbox {
    static let advice =
        "This version of the builder runs without access to your other files. If it needs them, as for a credential "
        + "helper, and you trust the project, set STELLAR_BUILD_SANDBOX=off"
    private static let firstFixedBuildah = [1, 38, 1]
    private static let systemPaths = [
        "/usr", "/bin", "/sbin", "/lib", "/lib64", "/etc", "/etc/resolv.conf", "/dev", "/proc", "/sys", "/var/lib/cni",
        "/var/lib/containers", "/var/lib/shared", "/run/containers", "/run/libpod", "/run/lock", "/run/xtables.lock",
    ]
    private static let settingsVariables = [
        "CONTAINERS_CONF", "CONTAINERS_STORAGE_CONF", "CONTAINERS_REGISTRIES_CONF", "REGISTRY_AUTH_FILE",
        "SSL_CERT_FILE", "SSL_CERT_DIR",
    ]
    private static let enterScript = #"""
        PATH=$PATH:/usr/sbin:/sbin
        mount -n --bind "$0/root" "$0/root"; mount -n -a -T "$0/fstab"
        cd "$0/root"; mount -n --move . /
        TMPDIR=/.tmp exec chroot . "$@"
        """#

    private let tool: String
    private let imageStore: String
    private let stateDirectory: String

    /// Returns nil if the tool is fixed or runs on another machine, or if the user has turned the sandbox off.
    ///
    /// - Parameter info: The output of the tool's `info` command: JSON for Buildah, and YAML for Podman.
    init?(for tool: ImageTool, info: String) throws {
        func value(_ key: String) -> String? {
            info.split(separator: "\n").lazy.compactMap { $0.wholeMatch(of: /\s*"?(\w+)"?: "?(.*?)"?,?/) }
                .first { $0.1.lowercased() == key }.map { String($0.2) }
        }
        guard environmentVariable("STELLAR_BUILD_SANDBOX") != "off", value("serviceisremote") != "true",
            let store = value("graphroot"), let state = value("runroot")
        else { return nil }
        let version = try value("buildahversion") ?? tool.program.output(of: ["--version"], input: []).output
        let numbers = version.split { !$0.isNumber }.prefix(3).compactMap { Int($0) }
        guard numbers.lexicographicallyPrecedes(Self.firstFixedBuildah) else { return nil }
        self.tool = tool.program.name
        imageStore = store.realPath ?? store
        stateDirectory = state
    }

    /// Prepares the root directory, and returns the words that start the tool in it.
    ///
    /// - Parameter scratch: A private directory. The files that it has now are inputs of the build.
    func command(for build: ServiceBuild, in scratch: String) throws -> [String] {
        let files = FileManager.default
        let root = "\(scratch)/root"
        let paths =
            try toolPaths + Self.inputs(of: build)
            + files.contentsOfDirectory(atPath: scratch).map { "\(scratch)/\($0)" }
        let sources = Set(paths.compactMap(\.realPath))
        // The temporary directory holds the cache mounts, so it must outlive the build.
        let temporary = "\(imageStore)/sctl-tmp"
        // An earlier build may have replaced it with a link.
        unlink(temporary)
        for path in [temporary] + ["/tmp", "/var/tmp", "/run", home, runtimeDirectory].map({ root + $0 }) {
            try files.createDirectory(atPath: path, withIntermediateDirectories: true)
        }
        chmod(root, 0o755)
        chmod(root + runtimeDirectory, 0o700)
        var mounts = [(source: temporary, target: "\(root)/.tmp")]
        mounts += sources.filter { path in !sources.contains { path.isPath(below: $0) } }.map { ($0, root + $0) }
        for (source, target) in mounts {
            if access("\(source)/.", F_OK) == 0 || errno == EACCES {
                try files.createDirectory(atPath: target, withIntermediateDirectories: true)
            } else {
                try Self.write([], to: target)
            }
        }
        // The settings can name programs, so a build must not be able to change the originals.
        for path in settingsFiles {
            if let bytes = try? FileBytes.read(path, limit: 4 << 20) { try Self.write(bytes, to: root + path) }
        }
        for path in paths {
            guard let real = path.realPath, real != path else { continue }
            try Self.createParent(of: root + path)
            _ = symlink(real, root + path)
        }
        let table = mounts.map { "\(Self.escaped($0.source)) \(Self.escaped($0.target)) none rbind\n" }
        try Self.write(Array(table.joined().utf8), to: "\(scratch)/fstab")
        let launcher = geteuid() == 0 ? [] : [tool, "unshare"]
        // The other manager needs systemd's socket, through which a build could start any program.
        return launcher + [
            "unshare", "--mount", "sh", "-ec", Self.enterScript, scratch, tool, "--cgroup-manager=cgroupfs",
        ]
    }

    private var home: String { environmentVariable("HOME")?.nonEmpty ?? "/root" }
    private var runtimeDirectory: String {
        environmentVariable("XDG_RUNTIME_DIR")?.nonEmpty ?? "/run/user/\(geteuid())"
    }

    /// Without its `libpod` directory, Podman would assume a reboot, and mark the user's containers as stopped.
    private var toolPaths: [String] {
        let data = environmentVariable("XDG_DATA_HOME")?.nonEmpty ?? "\(home)/.local/share"
        let temporary = environmentVariable("TMPDIR")?.nonEmpty ?? "/tmp"
        return Self.systemPaths + [
            imageStore, stateDirectory, "\(data)/containers/cache", "\(runtimeDirectory)/containers",
            "\(runtimeDirectory)/libpod",
            "\(temporary)/podman-run-\(geteuid())/libpod", "\(temporary)/podman-run-\(geteuid())/containers",
        ] + (tool.isAbsolutePath ? [tool] : [])
    }

    private var settingsFiles: [String] {
        let directories = ["\(home)/.config", environmentVariable("XDG_CONFIG_HOME")?.nonEmpty].compactMap { $0 }
        let docker = environmentVariable("DOCKER_CONFIG")?.nonEmpty ?? "\(home)/.docker"
        let paths =
            directories.map { "\($0)/containers" } + ["\(docker)/config.json"]
            + Self.settingsVariables.compactMap { environmentVariable($0) }
        return paths.filter(\.isAbsolutePath).flatMap { path in
            [path]
                + ((try? FileManager.default.subpathsOfDirectory(atPath: path.realPath ?? path)) ?? []).map {
                    "\(path)/\($0)"
                }
        }
    }

    /// The paths that the deploy has checked, unless an earlier build has replaced them with links.
    private static func inputs(of build: ServiceBuild) -> [String] {
        (build.localContexts + build.instructionFiles + build.settings.ssh.values).filter { $0.realPath == $0 }
    }

    private static func createParent(of path: String) throws {
        try FileManager.default.createDirectory(
            atPath: LexicalPath.absolute("..", in: path),
            withIntermediateDirectories: true
        )
    }

    private static func write(_ bytes: [UInt8], to path: String) throws {
        try createParent(of: path)
        try Data(bytes).write(to: URL(filePath: path))
    }

    /// Writes every byte as an octal escape (fstab(5)), so that no name can add a field or a line.
    private static func escaped(_ path: String) -> String {
        path.utf8.map { "\\\($0 >> 6)\($0 >> 3 & 7)\($0 & 7)" }.joined()
    }
}
