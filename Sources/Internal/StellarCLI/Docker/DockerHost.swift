import NIOCore
import StellarAPI
import StellarClient
import StellarCore
import StellarPlatform
import StellarTransfer

/// The machine that runs a project on Docker. Its commands run as root, because only root can read Docker's volumes.
struct DockerHost {
    /// A container, as `docker inspect` describes it.
    struct Container: Decodable {
        struct Mount: Decodable, Hashable {
            var type: String
            var source: String
            var destination: String
            var name: String?
            var isWritable: Bool

            private enum CodingKeys: String, CodingKey {
                case type = "Type", source = "Source", destination = "Destination", name = "Name", isWritable = "RW"
            }
        }

        var name: String
        var isRunning: Bool
        var labels: [String: String]?
        var mounts: [Mount]?

        /// A label that Docker Compose sets, such as `project` or `service`.
        subscript(compose key: String) -> String { labels?["com.docker.compose.\(key)"] ?? "" }
    }

    /// A volume, as `docker volume inspect` describes it.
    struct Volume: Decodable {
        var path: String
        var name: String
        var labels: [String: String]?
        var driver: String
        var options: [String: String]?

        /// The directory behind a volume whose options make it a bind mount.
        var device: String? { options?["o"]?.contains("bind") == true ? options?["device"] : nil }
        /// Whether ``path`` is empty unless a container is running, as with NFS.
        var isMountedOnDemand: Bool { driver != "local" || options?["device"] != nil }
    }

    /// nil for this machine.
    private let remote: RemoteHost?

    init(_ address: String) throws {
        guard address != "localhost" || BuildInformation.system == "linux" else {
            throw Failure(
                "Docker on macOS keeps its volumes in a virtual machine; use docker cp and sctl volumes import instead"
            )
        }
        remote =
            address == "localhost" ? nil : try RemoteHost.connect(to: SSHHost(argument: address), compressed: false)
        _ = try run(
            "docker version >/dev/null",
            or: "cannot reach Docker as root; start it, or name its host with --from-docker USER@HOST"
        )
        _ = try run(
            "! docker info -f {{.SecurityOptions}} | grep -Eq 'userns|rootless'",
            or: "Docker remaps the owners of files; use docker cp and sctl volumes import instead"
        )
        _ = try run("rsync --version | grep -Eq 'version v?(3[.][2-9]|[4-9][.])'", or: "install rsync 3.2 or later")
    }

    var isLocal: Bool { remote == nil }
    var name: String { remote?.name ?? "this machine" }

    /// The containers of all projects, oldest first. A volume that stands for a directory is listed as a bind mount.
    func containers(given volumes: [Volume]) throws -> [Container] {
        let format =
            #"{"name":{{json .Name}},"isRunning":{{json .State.Running}},"labels":{{json .Config.Labels}},"mounts":{{json .Mounts}}}"#
        let found: [Container] = try list("docker ps -aq | xargs -r docker inspect --format '\(format)'")
        return found.reversed().map { container in
            var container = container
            container.name.trimPrefix("/")
            for (index, mount) in (container.mounts ?? []).enumerated() {
                guard let device = volumes.first(where: { $0.name == mount.name })?.device else { continue }
                container.mounts?[index].type = "bind"
                container.mounts?[index].source = device
            }
            return container
        }
    }

    func volumes() throws -> [Volume] {
        let format =
            #"{"name":{{json .Name}},"path":{{json .Mountpoint}},"driver":{{json .Driver}},"options":{{json .Options}},"labels":{{json .Labels}}}"#
        return try list("docker volume ls -q | xargs -r docker volume inspect --format '\(format)'")
    }

    private func list<Item: Decodable>(_ script: String) throws -> [Item] {
        try run(script, or: "cannot inspect the project").split(separator: "\n").filter { $0.hasPrefix("{") }.map {
            try JSONDecoder().decode(Item.self, from: Data($0.utf8))
        }
    }

    /// Runs a command such as `docker stop` on containers.
    func docker(_ command: String, _ names: [String]) throws {
        guard !names.isEmpty else { return }
        _ = try run(
            "docker \(command) \(names.map(\.shellQuoted).joined(separator: " "))",
            or: "docker \(command) failed"
        )
    }

    /// Returns a time, in seconds since 1970, that is before the change time of any file that is written from now on.
    ///
    /// A write through mmap(2) only sets that time if its page is clean, so this flushes the file systems.
    func markTime(flushing paths: [String]) throws -> Int {
        let output = try run(
            "date +%s && sync -f / \(paths.map(\.shellQuoted).joined(separator: " "))",
            or: "cannot read the project's data"
        )
        return (output.split(separator: "\n").last.flatMap { Int($0) } ?? 1) - 1
    }

    /// Runs the sending rsync of a step, with `body` as its connection to the node.
    ///
    /// - Parameter time: If set, only the files that have changed since then are sent.
    func send(
        _ data: DockerData,
        _ step: TransferStep,
        since time: Int?,
        _ body: (ForwardedConnection) async throws -> Void
    ) async throws {
        let item = "./" + (data.isFile ? data.path.pathParts.last ?? "" : "")
        var rsync =
            ["rsync", "--quiet"] + step.options + TransferStep.senderOptions
        rsync += data.excluded.map { "--exclude=/\($0.map { "*?[\\".contains($0) ? "\\\($0)" : "\($0)" }.joined())/**" }
        rsync += (time == nil ? [item] : TransferStep.listOptions + ["./"]) + ["receiver:."]
        let list = time.map { "find \(item.shellQuoted) -type f -newerct @\($0) -print0 |" } ?? ""
        let rest = data.path.pathParts.dropFirst(data.trustedPrefix.pathParts.count).map { "/" + $0 }.joined()
        // The old containers can put links into their data. So rsync gets a read-only mount on which the kernel follows none.
        let script = """
            exec 5<&0 6>&1 </dev/null >&2
            path=\(data.path.shellQuoted) mount=/tmp/\(item.shellQuoted) top=$(realpath \(data.trustedPrefix.shellQuoted))
            test \(data.isFile ? "-f" : "-d") "$path"
            exec 7<"$path"
            test "$(readlink /proc/self/fd/7)" = "${top%/}"\(rest.shellQuoted) || { echo "$path leads through a symbolic link"; exit 1; }
            mount -t tmpfs tmpfs /tmp; touch "$mount"
            mount --no-canonicalize --rbind /proc/self/fd/7 "$mount"; mount -o remount,bind,ro,nodev,nosymfollow "$mount"
            cd /tmp; \(list) \(rsync.map(\.shellQuoted).joined(separator: " "))
            """
        let words = command("exec unshare --mount sh -ec \(script.shellQuoted)")
        let status = try await LocalProgram.withChannel(words[0], Array(words.dropFirst())) { channel, reader in
            if let password = remote?.password.nonEmpty {
                try await channel.writeAndFlush(ByteBuffer(bytes: password))
            }
            try await body(ForwardedConnection(channel: channel, reader: reader))
        }
        guard step.accepts(status: Int32(status)) else {
            throw Failure("cannot read \(data.path) on \(name)".singleLine)
        }
    }

    private func command(_ script: String) -> [String] {
        remote?.command(["sh", "-c", script]) ?? (geteuid() == 0 ? [] : ["sudo"]) + ["sh", "-c", script]
    }

    private func run(_ script: String, or problem: String) throws -> String {
        let words = command(script)
        let result = try Program(words[0]).output(of: Array(words.dropFirst()), input: remote?.password ?? [])
        guard result.status == 0 else { throw Failure("\(name): \(problem)") }
        return result.output
    }
}
