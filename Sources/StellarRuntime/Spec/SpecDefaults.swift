import StellarCore

/// The container defaults. They follow containerd's `oci` package.
enum SpecDefaults {
    /// The default capabilities: enough for a process to start as root and drop privileges, but not to escape.
    ///
    /// `CAP_NET_RAW` depends on the network: see ``ContainerSpecification/allowsRawSockets``.
    static let capabilities = [
        "CAP_CHOWN", "CAP_DAC_OVERRIDE", "CAP_FSETID", "CAP_FOWNER", "CAP_MKNOD", "CAP_SETGID",
        "CAP_SETUID", "CAP_SETFCAP", "CAP_SETPCAP", "CAP_NET_BIND_SERVICE", "CAP_SYS_CHROOT", "CAP_KILL",
        "CAP_AUDIT_WRITE",
    ]

    /// For images that set no PATH.
    static let path = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

    /// systemd's defaults. The soft limit is low because old software loops over every descriptor or uses select(2),
    /// which stops at 1024. Databases and servers raise it to the hard limit.
    static let openFiles = (soft: UInt64(1024), hard: UInt64(524_288))

    static func openFiles(_ host: HostFacts) -> OCISpecification.Rlimit {
        let most = host.mayRaiseLimits ? openFiles.hard : min(openFiles.hard, host.openFiles)
        return OCISpecification.Rlimit(type: "RLIMIT_NOFILE", hard: most, soft: min(openFiles.soft, most))
    }

    /// The path of the init binary inside a container that uses `init`, as in Docker.
    static let initProgram = "/sbin/docker-init"
    /// The host's init binary, from the `tini` package. It is statically linked, so it works with any image.
    static let initSource = "/usr/bin/tini-static"

    /// The default limit on processes and threads. It suits most applications, and keeps the node usable during a fork
    /// bomb.
    static let pids: Int64 = 4096

    /// The sysctls that let a non-root user bind low ports, such as 80, and use ping.
    static let networkSettings = [
        "net.ipv4.ip_unprivileged_port_start": "0", "net.ipv4.ping_group_range": "0 2147483647",
    ]

    /// Files that expose or affect the node.
    static let maskedPaths = [
        "/proc/acpi", "/proc/asound", "/proc/kcore", "/proc/keys", "/proc/latency_stats", "/proc/timer_list",
        "/proc/timer_stats", "/proc/sched_debug", "/sys/firmware", "/proc/scsi", "/proc/interrupts",
        "/sys/devices/virtual/powercap",
    ]

    static let readonlyPaths = ["/proc/bus", "/proc/fs", "/proc/irq", "/proc/sys", "/proc/sysrq-trigger"]

    /// The capabilities of a service: the default ones, less `drop`, and then `add`.
    ///
    /// runc fails for capabilities that the daemon does not have, so "ALL" means all of the daemon's.
    static func capabilities(
        _ service: Service,
        of host: HostFacts,
        allowsRawSockets: Bool
    ) throws(StellarError) -> [String] {
        let all = StellarCore.Capabilities.all
        let available = StellarCore.Capabilities.known.filter(host.capabilities.contains)
        guard !service.privileged, !service.capabilities.add.contains(all) else { return available }
        let dropped = Set(service.capabilities.drop)
        let defaults = capabilities + (allowsRawSockets ? ["CAP_NET_RAW"] : [])
        var names = dropped.contains(all) ? [] : defaults.filter { !dropped.contains($0) && available.contains($0) }
        for name in service.capabilities.add where !names.contains(name) {
            guard available.contains(name) else {
                throw StellarError(
                    .failedPrecondition,
                    "service \(service.name): capabilities.add: cannot add \(name) because "
                        + "the daemon does not have it; grant it to the daemon, or remove it from the list"
                )
            }
            names.append(name)
        }
        return names
    }
}
