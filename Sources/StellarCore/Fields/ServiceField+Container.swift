extension ServiceField {
    /// The second part of ``all``: mostly container options. New rows go at its end.
    static let containerFields: [ServiceField] = [
        ServiceField(
            "read_only",
            \.readOnly,
            summary: "If true, the root file system is read-only.",
            format: .flag,
            change: .recreatesContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "capabilities",
            \.capabilities,
            summary: "Linux capabilities to add or drop.",
            format: .object(Capabilities.table),
            change: .recreatesContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "privileged",
            \.privileged,
            summary: "If true, the containers get all capabilities and devices, and no seccomp filter. This is "
                + "equivalent to root on the node.",
            format: .flag,
            change: .recreatesContainer,
            role: .admin,
            visibility: .visible
        ),
        ServiceField(
            "drain_timeout",
            \.drainTimeout,
            summary: "How long proxied requests and WebSockets may take to finish before the stop signal, up to "
                + "\(AppSchema.text(Service.maximumDrainTimeout)). Open connections by DNS name or to a "
                + "published port get up to 250 ms and then `stop_grace_period`. Default: 10s, or 2s for the last "
                + "replica, because new requests are waiting for its successor.",
            format: .optional(.duration(upTo: Service.maximumDrainTimeout)),
            change: .keepsContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "stop_grace_period",
            \.stopGracePeriod,
            summary: "The time from the stop signal to SIGKILL, up to "
                + "\(AppSchema.text(AppDecoder.maximumStopGracePeriod)).",
            format: .duration(upTo: AppDecoder.maximumStopGracePeriod),
            change: .keepsContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "stop_signal",
            \.stopSignal,
            summary: "The name or number of the signal that stops the process. Default: the image's, or `SIGTERM`.",
            format: .optional(.text { $0.stopSignal($1.fields) }),
            change: .recreatesContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "hostname",
            \.hostname,
            summary: "The host name, up to 64 characters. Default: the replica's ID.",
            format: .optional(.text { $0.hostname($1.fields) }),
            change: .recreatesContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "extra_hosts",
            \.extraHosts,
            summary: "Additional `/etc/hosts` entries, as `NAME=ADDRESS`. The address `host-gateway` is the node that "
                + "runs the replica.",
            format: .hosts,
            change: .recreatesContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "ulimits",
            \.ulimits,
            summary: "The process's resource limits; see getrlimit(2).",
            format: .ulimits,
            change: .recreatesContainer,
            role: .adminIf { limits, _ in limits.flatMap(\.privileges) },
            visibility: .visible
        ),
        ServiceField(
            "sysctls",
            \.sysctls,
            summary: "Kernel parameters: `net.*`, `kernel.shm*`, `kernel.msg*`, `kernel.sem` and `fs.mqueue.*`. "
                + "`proxy_arp`, `proxy_ndp` and `nonlocal_bind` settings need the `admin` role.",
            format: .map { $0.sysctls($1.fields) },
            change: .recreatesContainer,
            role: .adminIf { sysctls, _ in Service.privileges(ofSysctls: sysctls) },
            visibility: .visible
        ),
        ServiceField(
            "shm_size",
            \.sharedMemory,
            summary: "The size of `/dev/shm`, in bytes or with a unit. Default: `64MiB`.",
            format: .optional(.size),
            change: .recreatesContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "logging",
            \.logging,
            summary: "How much of a replica's output is kept.",
            format: .object(LogLimits.table),
            change: .keepsContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "init",
            \.hasInit,
            summary: "If true, an init process forwards signals and reaps orphans. The node needs `tini`.",
            format: .flag,
            change: .recreatesContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "devices",
            \.devices,
            summary: "Host devices or directories of them, as `PATH[:DESTINATION[:ACCESS]]`, such as `/dev/ttyUSB0` or "
                + "`/dev/sdb:/dev/disk:r`. The access is any of `r`, `w` and `m`. "
                + "A CDI name, such as `nvidia.com/gpu=all`, adds a device with its drivers.",
            format: FieldFormat(
                schema: .strings,
                decode: { $0.devices($1.fields) },
                encode: { .strings($0.map { $0.isCDI ? $0.source : "\($0.source):\($0.destination):\($0.access)" }) }
            ),
            change: .recreatesContainer,
            role: .admin,
            visibility: .visible
        ),
        ServiceField(
            "depends_on",
            \.dependsOn,
            summary: "The services that a deploy waits for before it starts or updates this one.",
            format: FieldFormat(
                schema: .anyOf(.strings, .map(of: .anyOf(AppSchema.dependencyCondition, AppSchema.dependency))),
                decode: { $0.dependencies($1.fields) },
                encode: { .map($0.mapValues(\.rawValue)) }
            ),
            change: .keepsContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "pre_start",
            \.preStart,
            summary: "Commands that must succeed before a new version starts, such as a migration.",
            format: .list(of: PreStartStep.table) { $0.preStart($1.fields) },
            change: .keepsContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "job",
            \.job,
            summary: "Makes the service a job, which runs to completion: in a deploy, on a schedule or on request.",
            format: .optional(.object(JobPolicy.table).decoding { $0.job($1) }),
            change: .keepsContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "files",
            \.files,
            summary: "Files and small directories that are deployed with the app.",
            format: .list(of: ServiceFile.table) { $0.files($1.fields, of: $1.owner) },
            change: .recreatesContainer,
            role: .deploy,
            // The hash is secret too, because it would confirm a guess of a password in the file.
            visibility: .secret
        ),
        ServiceField(
            "tty",
            \.hasTerminal,
            summary: "If true, the process gets a terminal and `TERM=xterm`. Its standard error is then logged as "
                + "standard output.",
            format: .flag,
            change: .recreatesContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "stdin_open",
            \.keepsInputOpen,
            summary: "If true, standard input stays open. Unlike in Docker, the process also gets a terminal.",
            format: .flag,
            change: .recreatesContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "dns",
            \.dnsServers,
            summary: "The IP addresses of DNS servers for names outside the cluster. The first three are tried in "
                + "order. `127.0.0.1` is the container itself. Default: the node's servers.",
            format: .list(of: "IP address", isValid: AppDecoder.isAddress),
            change: .recreatesContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "dns_search",
            \.dnsSearchDomains,
            summary: "The DNS search domains, or `.` for none. Default: the node's.",
            format: .list(of: "domain name") {
                $0 == "." || Name.isAlias($0.hasSuffix(".") ? String($0.dropLast()) : $0)
            },
            change: .recreatesContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "group_add",
            \.additionalGroups,
            summary: "Additional groups of the process: numbers in quotes, or names from the image's `/etc/group`.",
            format: .list(of: "group name or number") { $0.utf8.count <= 255 && Name.isWord($0, marks: "_-.") },
            change: .recreatesContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "no_new_privileges",
            \.noNewPrivileges,
            summary: "If true, setuid binaries such as `sudo` and binaries with file capabilities cannot gain "
                + "privileges.",
            format: .flag,
            change: .recreatesContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "aliases",
            \.aliases,
            summary: "Additional DNS names of the service, on all of its networks. They can contain letters, "
                + "digits, `_`, `-` and `.`, are case-insensitive, and must be unique in the app.",
            format: .list(of: "DNS name", isValid: Name.isAlias),
            change: .recreatesContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "secrets",
            \.secrets,
            summary: "The secrets that the containers get as files, by default in `/run/secrets`.",
            format: .list(of: SecretFile.table) { $0.secretFiles($1.fields, of: $1.owner) },
            change: .recreatesContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "secret_versions",
            \.secretVersions,
            summary: "The versions of the service's secrets. Stellar sets this field, and ignores it in a deploy.",
            format: .map { $0.secretVersions($1.fields) },
            change: .recreatesContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "build",
            \.build,
            summary: "How `sctl deploy` builds the image.",
            format: .optional(.object(ImageBuild.table)),
            change: .keepsContainer,
            role: .deploy,
            visibility: .secret
        ),
        ServiceField(
            "backup",
            \.backup,
            summary:
                "How backups save the service's data: `true` (the default) for the files of its volumes, `false` to "
                + "leave them out, or the commands for a dump.",
            format: .backup,
            change: .keepsContainer,
            role: .deploy,
            visibility: .secret
        ),
        ServiceField(
            "backup_exclude",
            \.backupExclusions,
            summary: "Absolute paths in the container that backups leave out of its volumes, without wildcards.",
            format: .literalPaths,
            change: .keepsContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "keep_logs",
            \.keepsLogs,
            summary: "If false, the service's output is discarded, so it is missing from the logs and from the report "
                + "of a failure. Default: true.",
            format: .flag,
            change: .recreatesContainer,
            role: .deploy,
            visibility: .visible
        ),
    ]
}
