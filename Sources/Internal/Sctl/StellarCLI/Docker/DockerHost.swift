import NIOCore
import StellarAPI
import StellarClient
import StellarCore
import StellarPlatform
import StellarTransfer

/// The machine that runs a project on Docker. Its commands run as root, because only root can read Docker's volumes.
struct DockerHost {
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
                "Docker on macOS keeps its volumes in a virtual machine; use docker cp and \(Remedy("volumes", "import")) instead"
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
            or: "Docker remaps the owners of files; use docker cp and \(Remedy("volumes", "import")) instead"
        )
        _ = try run("rsync --version | grep -Eq 'version v?(3[.][2-9]|[4-9][.])'", or: "install rsync 3.2 or later")
    }

    var isLocal: Bool { remote == nil }
    var name: String { remote?.name ?? "this machine" }

    /// The containers of all projects, oldest first. A volume that stands for a directory is listed as a bind mount.
    func containers(given volumes: [Volume]) throws -> [DockerContainer] {
        let found: [DockerContainer] = try list(
            "docker ps -aq | xargs -r docker inspect --format '\(DockerContainer.format)'"
        )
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

    /// The images of containers, by ID. Docker may have deleted the image of a running container.
    func images(of containers: [DockerContainer]) throws -> [String: DockerImage] {
        let ids = Set(containers.map(\.imageID.shellQuoted)).joined(separator: " ")
        let found: [DockerImage] = try list("docker image inspect --format '{{json .}}' \(ids) 2>/dev/null || true")
        return Dictionary(found.map { ($0.id, $0) }) { first, _ in first }
    }

    /// Downloads an image to this machine.
    func export(_ id: String) throws -> ImageArchive {
        try ScratchDirectory.with { directory in
            let unpack = ["tar"] + ImageArchive.tarArguments(unpacking: "-", into: directory)
            let script = [command("docker save \(id.shellQuoted)"), unpack]
                .map { $0.map(\.shellQuoted).joined(separator: " ") }.joined(separator: " | ")
            guard try Program("sh").output(of: ["-c", script], input: remote?.password ?? []).status == 0 else {
                throw Failure(
                    "cannot copy an image from \(name); check the free space there and in \(TemporaryFile.directory)"
                )
            }
            return try ImageArchive(directory: directory)
        }
    }

    /// The checksums of the files that a container has at a path. Files that are too large for a `FileTree` are not read.
    func checksums(at path: String, in container: DockerContainer) throws -> DockerComparison.Checksums {
        let source = container.mounts?.first { $0.destination.pathParts == path.pathParts }?.source
        // Compose copies a config or secret into the container, unless it comes from a file.
        let script =
            source.map {
                "timeout 60 find -H \($0.shellQuoted) -type f '(' -size +\(FileTree.maximumSize)c -printf 'large  %p\\n' "
                    + "-o -exec sha256sum {} + ')' | head -n \(FileTree.maximumEntries + 1)"
            } ?? "timeout 60 docker cp \("\(container.name):\(path)".shellQuoted) - | tar -xOf - | sha256sum"
        let lines = try run("exec 2>/dev/null; \(script)", or: "cannot read the project's files").split(separator: "\n")
        return lines.reduce(into: [:]) { checksums, line in
            let parts = line.split(separator: "  \(source ?? "-")", maxSplits: 1, omittingEmptySubsequences: false)
            if parts.count == 2 { checksums[String(parts[1]).pathParts] = String(parts[0]) }
        }
    }

    /// The name of the node that runs on this host, if any.
    func node(among nodes: [ClusterNode]) throws -> String? {
        let words = try run("exec 2>/dev/null; ip -o address || hostname -I || true", or: "cannot list its addresses")
            .split { $0.isWhitespace || $0 == "/" }
        return nodes.first { node in
            let address = node.localAddresses.first ?? String(node.address.prefix { $0 != ":" })
            return node.status == "alive" && words.contains(address[...])
        }?.id
    }

    /// The host's address on Docker's default bridge, which its containers reach and the internet does not.
    var bridgeAddress: String {
        let output = try? run("ip -o -4 address show docker0 2>/dev/null", or: "Docker has no bridge")
        return output?.split { $0 == " " || $0 == "/" }.map(String.init).first { IPv4Address($0) != nil }
            ?? "172.17.0.1"
    }

    /// The names of the processes that listen on a TCP port.
    func listeners(on port: UInt16) throws -> [String] {
        try run("ss -Hltnp 'sport = :\(port)' 2>/dev/null | cut -sd '\"' -f 2", or: "cannot list its ports")
            .split(separator: "\n").map(String.init)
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
