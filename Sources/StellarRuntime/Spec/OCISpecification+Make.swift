package import StellarCore

extension Service {
    /// Whether the process runs on a pseudo-terminal.
    ///
    /// A terminal is also how standard input stays open: containerd's shim connects it to /dev/null whenever a separate
    /// program writes the log. The shim owns the terminal, so it outlives the daemon.
    package var needsTerminal: Bool { hasTerminal || keepsInputOpen }
}

extension OCISpecification {
    /// The specification of a container: containerd's defaults, overridden by the image's configuration, overridden by
    /// the service.
    ///
    /// - Throws: `StellarError` if neither the image nor the service has a command, or if the service needs something
    ///   that the node lacks.
    static func make(_ input: SpecInput) throws(StellarError) -> OCISpecification {
        let service = input.service
        let capabilities = try SpecDefaults.capabilities(
            service,
            of: input.host,
            allowsRawSockets: input.allowsRawSockets
        )
        let joinsNetwork = service.networkMode == .host || service.networkOwner != nil
        let networkSettings = joinsNetwork ? [:] : SpecDefaults.networkSettings
        // The profile forbids mounts, which are the usual reason to ask for CAP_SYS_ADMIN.
        let isConfined = input.host.hasAppArmor && !service.privileged && !capabilities.contains("CAP_SYS_ADMIN")
        let linux = Linux(
            resources: try resources(input),
            sysctl: networkSettings.merging(service.sysctls) { $1 },
            cgroupsPath: "/\(input.namespace)/\(input.id)",
            namespaces: namespaces(input),
            devices: input.devices.isEmpty ? nil : input.devices,
            seccomp: service.privileged ? nil : SeccompProfile.standard(capabilities: capabilities),
            maskedPaths: service.privileged ? [] : SpecDefaults.maskedPaths,
            readonlyPaths: service.privileged ? [] : SpecDefaults.readonlyPaths
        )
        return OCISpecification(
            process: Process(
                user: User(uid: input.user.uid, gid: input.user.gid, additionalGids: input.user.additionalGids),
                args: (service.hasInit ? [SpecDefaults.initProgram, "--"] : []) + (try arguments(input)),
                env: environment(input),
                cwd: service.process.workdir ?? nonEmpty(input.image.workingDirectory) ?? "/",
                capabilities: Capabilities(bounding: capabilities, effective: capabilities, permitted: capabilities),
                rlimits: try limits(input),
                noNewPrivileges: service.noNewPrivileges,
                // Do not inherit containerd's low score, or the kernel would kill everything else first.
                oomScoreAdj: try outOfMemoryScore(input),
                terminal: service.needsTerminal ? true : nil,
                apparmorProfile: isConfined ? AppArmorProfile.name : nil
            ),
            root: Root(path: "rootfs", readonly: service.readOnly),
            hostname: service.hostname ?? input.id,
            mounts: SpecMounts.make(input),
            annotations: [containerAnnotation: input.id],
            linux: linux
        )
    }

    /// The service's arguments replace both entrypoint and command, as the app file documents. An entrypoint alone drops the
    /// image's command, which is written for the image's entrypoint.
    private static func arguments(_ input: SpecInput) throws(StellarError) -> [String] {
        let (own, image) = (input.service.process, input.image)
        let command = own.command.isEmpty && own.entrypoint.isEmpty ? image.command : own.command
        let both = (own.entrypoint.isEmpty && !own.skipsEntrypoint ? image.entrypoint : own.entrypoint) + command
        let arguments = own.args.isEmpty ? both : own.args
        guard !arguments.isEmpty else {
            throw StellarError(
                .failedPrecondition,
                "service \(input.service.name): image \(input.service.image) has no command to run; "
                    + "set one in process.args"
            )
        }
        return arguments
    }

    /// The image's environment in its order, with the service's variables in place of its own.
    private static func environment(_ input: SpecInput) -> [String] {
        var names: [Substring] = []
        var entries: [Substring: String] = [:]
        var defaults = [SpecDefaults.path, "HOSTNAME=\(input.service.hostname ?? input.id)"]
        if input.service.hasTerminal { defaults.append("TERM=xterm") }
        for entry in defaults + input.image.environment + input.service.process.env {
            let name = entry.prefix { $0 != "=" }
            if entries.updateValue(entry, forKey: name) == nil { names.append(name) }
        }
        return names.compactMap { entries[$0] }
    }

    /// Returns the service's resource limits, plus a default limit on open files.
    private static func limits(_ input: SpecInput) throws(StellarError) -> [Rlimit] {
        let files = SpecDefaults.openFiles(input.host)
        var limits: [Rlimit] = []
        for limit in input.service.ulimits {
            if limit.name == "nofile", limit.hard > input.host.openFiles, !input.host.mayRaiseLimits {
                throw StellarError(
                    .failedPrecondition,
                    "service \(input.service.name): ulimits.nofile: the daemon itself may open only "
                        + "\(input.host.openFiles) files; lower the limit, "
                        + "or raise LimitNOFILE in the daemon's systemd unit"
                )
            }
            limits.append(Rlimit(type: "RLIMIT_" + limit.name.uppercased(), hard: limit.hard, soft: limit.soft))
        }
        return limits.contains { $0.type == files.type } ? limits : [files] + limits
    }

    /// Returns the OOM score. The default does not inherit containerd's low score, which would make the kernel kill
    /// everything else first.
    private static func outOfMemoryScore(_ input: SpecInput) throws(StellarError) -> Int {
        let least = input.host.outOfMemoryScore
        guard let score = input.service.resources.outOfMemoryScore else { return max(least, 0) }
        guard score >= least || input.host.mayRaiseLimits else {
            throw StellarError(
                .failedPrecondition,
                "service \(input.service.name): resources.oom_score_adj: the value cannot be lower than "
                    + "the daemon's own score (\(least)); raise the value"
            )
        }
        return score
    }

    private static func namespaces(_ input: SpecInput) -> [Namespace] {
        let modes = ["pid": input.service.pidNamespace, "ipc": input.service.ipcNamespace]
        var types = ["pid", "ipc", "uts", "mount"].filter { modes[$0] != .host }.map { Namespace(type: $0) }
        types.append(Namespace(type: "network", path: input.networkNamespace))
        // On v1 a cgroup namespace would hide the container's own limits, which runc binds by their host paths.
        if input.host.unifiedCgroups { types.append(Namespace(type: "cgroup")) }
        return types
    }

    /// - Throws: `StellarError` for a limit that this node's kernel cannot enforce, so that it is not silently ignored.
    private static func resources(_ input: SpecInput) throws(StellarError) -> Resources {
        let limits = input.service.resources
        for (name, isLimited, controller) in [
            ("cpu", limits.cpuMillis != nil, "cpu"), ("memory", limits.memory != nil, "memory"),
            ("pids", limits.pids != nil, "pids"),
        ] where isLimited && !input.host.controllers.contains(controller) {
            throw StellarError(
                .failedPrecondition,
                "service \(input.service.name): resources.\(name): this node has no cgroup controller "
                    + "\"\(controller)\"; enable it (a kernel parameter such as cgroup_enable=\(controller)), "
                    + "or remove the limit"
            )
        }
        return Resources(
            devices: [DeviceRule(allow: input.service.privileged, access: "rwm")] + input.deviceRules,
            cpu: limits.cpuMillis.map {
                // The kernel's own default period, 100 ms: a thousandth of a CPU is 100 µs of it.
                Resources.CPU(quota: Int64(clamping: $0) * 100, period: 100_000)
            },
            memory: limits.memory.map {
                // The same limit for both leaves no swap, so that the limit is the whole memory.
                let bytes = Int64(clamping: $0)
                return Resources.Memory(limit: bytes, swap: input.host.limitsSwap ? bytes : nil)
            },
            pids: limits.pids.map { Resources.Pids(limit: Int64(clamping: $0)) }
                ?? (input.host.controllers.contains("pids") ? Resources.Pids(limit: SpecDefaults.pids) : nil)
        )
    }

    private static func nonEmpty(_ text: String) -> String? {
        text.isEmpty ? nil : text
    }
}
