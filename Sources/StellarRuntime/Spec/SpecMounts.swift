import StellarCore

/// The file systems of a container, in the order in which runc mounts them.
enum SpecMounts {
    static func make(_ input: SpecInput) -> [OCISpecification.Mount] {
        // A mount of /data must not hide one of /data/db.
        let own = input.service.mounts.enumerated().sorted { left, right in
            (depth(left.element), left.offset) < (depth(right.element), right.offset)
        }.map { mount(of: $0.element, input.host) }
        let taken = Set(own.map(\.destination))
        // A mount of the service at /dev/shm or /etc/hosts replaces the default one.
        return withKernelPathsLast((kernel(input) + files(input)).filter { !taken.contains($0.destination) } + own)
    }

    /// A link in the image or in a volume can lead any destination to /dev, whose files runc trusts. Mounting /dev, /proc and
    /// /sys last covers whatever got there that way.
    static func withKernelPathsLast(_ all: [OCISpecification.Mount]) -> [OCISpecification.Mount] {
        all.filter { !$0.destination.isKernelPath } + all.filter(\.destination.isKernelPath)
    }

    private static func depth(_ mount: StellarCore.Mount) -> Int { mount.destination.pathParts.count }

    private static func kernel(_ input: SpecInput) -> [OCISpecification.Mount] {
        // A privileged container may change the node's kernel through these.
        let access = input.service.privileged ? "rw" : "ro"
        let mounts: [OCISpecification.Mount] = [
            .init("/proc", type: "proc", source: "proc", options: ["nosuid", "noexec", "nodev"]),
            .init(
                "/dev",
                type: "tmpfs",
                source: "tmpfs",
                options: ["nosuid", "strictatime", "mode=755", "size=65536k"]
            ),
            .init(
                "/dev/pts",
                type: "devpts",
                source: "devpts",
                options: ["nosuid", "noexec", "newinstance", "ptmxmode=0666", "mode=0620", "gid=5"]
            ),
            sharedMemory(of: input.service),
            .init("/dev/mqueue", type: "mqueue", source: "mqueue", options: ["nosuid", "noexec", "nodev"]),
            .init("/sys", type: "sysfs", source: "sysfs", options: ["nosuid", "noexec", "nodev", access]),
            // Runtimes that size themselves, such as the JVM and Go, read their limits here.
            .init(
                "/sys/fs/cgroup",
                type: "cgroup",
                source: "cgroup",
                options: ["nosuid", "noexec", "nodev", "relatime", access]
            ),
        ]
        // Images ship files in /run, such as MySQL's socket directory, so use a tmpfs only if the root is read-only.
        guard input.service.readOnly else { return mounts }
        let options = ["nosuid", "strictatime", "mode=755", "size=65536k"]
        return mounts + [.init("/run", type: "tmpfs", source: "tmpfs", options: options)]
    }

    private static func sharedMemory(of service: Service) -> OCISpecification.Mount {
        let path = "/dev/shm"
        if service.ipcNamespace == .host {
            return .init(path, type: "bind", source: path, options: ["rbind", "rprivate"])
        }
        let size = service.sharedMemory.map { "\($0)" } ?? "65536k"
        return .init(
            path,
            type: "tmpfs",
            source: "shm",
            options: ["nosuid", "noexec", "nodev", "mode=1777", "size=\(size)"]
        )
    }

    /// The files of which each container gets a private copy.
    static let ownFiles = ["/etc/hosts", "/etc/hostname", "/etc/resolv.conf"]

    private static func files(_ input: SpecInput) -> [OCISpecification.Mount] {
        // The copies are writable, because some software (VPN clients, test suites) edits them.
        let access = input.service.readOnly ? "ro" : "rw"
        let sources = [input.hostsFile, input.hostnameFile, input.resolvConf]
        var files: [OCISpecification.Mount] = zip(ownFiles, sources).compactMap { destination, source in
            source.map { .init(destination, type: "bind", source: $0, options: ["rbind", "rprivate", access]) }
        }
        // Many programs detect a container by this file. Its content does not matter.
        if let source = input.hostnameFile {
            files.append(.init("/.dockerenv", type: "bind", source: source, options: ["bind", "rprivate", "ro"]))
        }
        if input.service.hasInit {
            let (path, source) = (SpecDefaults.initProgram, SpecDefaults.initSource)
            files.append(.init(path, type: "bind", source: source, options: ["bind", "rprivate", "ro"]))
        }
        return files
    }

    private static func mount(of mount: StellarCore.Mount, _ host: HostFacts) -> OCISpecification.Mount {
        var options = mount.options
        if mount.type == "bind", !options.contains("bind"), !options.contains("rbind") {
            options.insert("rbind", at: 0)
        }
        // The kernel does not count these files against any process, so it would kill other containers to make room.
        let hasSize = options.contains { $0.hasPrefix("size=") || $0.hasPrefix("nr_blocks=") }
        if mount.type == "tmpfs", !hasSize, host.containerMemory > 0 {
            options.insert("size=\(host.containerMemory / 4)", at: 0)
        }
        // `ro` alone leaves the mounts below the source writable.
        if mount.type == "bind", options.contains("ro"), host.setsMountsRecursively { options.append("rro") }
        return .init(
            mount.destination,
            type: mount.type,
            source: mount.source.isEmpty ? mount.type : mount.source,
            options: options
        )
    }
}
