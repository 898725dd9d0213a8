extension ServiceField {
    /// The field table. CONTRIBUTING.md explains how to add a row.
    ///
    /// The order of the rows is the order of the encoded file. Reordering them changes ``SpecificationHash``, which would
    /// recreate running containers.
    static let all: [ServiceField] = [
        ServiceField(
            "name",
            \.name,
            summary: "The service's name: a DNS label.",
            format: .required(AppSchema.name) { $0.requiredName($1.fields, $1.name, of: "the service") },
            change: .recreatesContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "image",
            \.image,
            summary: "The image, such as `redis:alpine` or `redis@sha256:…`. Required without `build`. An image that "
                + "was pushed to the cluster takes precedence over the registry's.",
            format: .required(.string) { $0.image($1.fields, of: $1.service.name) },
            change: .recreatesContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "pull_policy",
            \.pullPolicy,
            summary:
                "By default, each deploy of an app file looks up the tag, and uses a node's image if the registry does not "
                + "respond. `always` fails instead. `missing` looks it up only if the app is new and the node "
                + "lacks the image. With `never`, the nodes must have the image.",
            format: .optional(.choice("a pull policy")),
            change: .keepsContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "runtime",
            \.runtime,
            summary: "The containerd runtime. A path needs the `admin` role, and must be in the daemon's "
                + "`AllowedRuntimes`.",
            format: .text { $0.runtime($1.fields) },
            change: .recreatesContainer,
            role: .adminIf { runtime, _ in runtime.hasSlash ? ["runtime \(runtime)"] : [] },
            visibility: .visible
        ),
        ServiceField(
            "snapshotter",
            \.snapshotter,
            summary: "The containerd snapshotter.",
            format: .text { $0.identifier($1.fields, $1.name, "a snapshotter such as \"overlayfs\"") },
            change: .recreatesContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "node",
            \.node,
            summary: "The name of the node that must run every replica.",
            format: .optional(.text { $0.nodeID($1.fields) }),
            change: .keepsContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "process",
            \.process,
            summary: "The command, user and environment. Default: the image's.",
            format: FieldFormat(
                schema: AppSchema.process,
                decode: { $0.process($1.fields) },
                encode: { AppFile.node(of: $0).value }
            ),
            change: .recreatesContainer,
            role: .deploy,
            visibility: .only(\.visibleParts)
        ),
        ServiceField(
            "labels",
            \.labels,
            summary: "Container labels, as `key=value`. The prefixes `stellar.io/` and `containerd.io/` are reserved.",
            format: FieldFormat(
                schema: .strings,
                decode: { $0.labels($1.fields, $1.name, reserved: true) },
                encode: { .strings($0.list) }
            ),
            change: .keepsContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "network",
            \.networkMode,
            summary: "The containers' network. Default: `true`, the cluster's network.",
            format: FieldFormat(
                schema: AppSchema.network,
                decode: { $0.networkMode($1.fields) },
                encode: { $0.node.value }
            ),
            change: .recreatesContainer,
            role: .adminIf { mode, _ in mode == .host ? ["the host network"] : [] },
            visibility: .visible
        ),
        ServiceField(
            "mounts",
            \.mounts,
            summary: "Host directories and other file systems to mount.",
            format: FieldFormat(
                schema: .list(of: AppSchema.mount),
                decode: { $0.mounts($1.fields) },
                encode: { .array($0.map(AppFile.node(of:))) }
            ),
            change: .recreatesContainer,
            role: .adminIf { mounts, allowed in mounts.flatMap { $0.privileges(allowedMounts: allowed) } },
            visibility: .visible
        ),
        ServiceField(
            "volumes",
            \.volumes,
            summary: "Directories whose data outlives containers.",
            format: FieldFormat(
                schema: .list(of: .anyOf(.string, AppSchema.volume)),
                decode: { $0.volumes($1.fields, beside: $1.service.mounts) },
                encode: { .array($0.map(AppFile.node(of:))) }
            ),
            change: .recreatesContainer,
            role: .adminIf { volumes, _ in volumes.flatMap { Mount.privileges(ofDestination: $0.destination) } },
            visibility: .visible
        ),
        ServiceField(
            "max_freeze",
            \.maxFreeze,
            summary: "How long a standby update or a backup may freeze the service to capture its volumes, up to `5m`. "
                + "Default: `2s`.",
            format: .duration(upTo: .seconds(300)),
            change: .keepsContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "standby",
            \.standby,
            summary: "Keeps standby copies of the service's volumes on other nodes.",
            format: .optional(
                FieldFormat(
                    schema: AppSchema.standby,
                    decode: { $0.standby($1.fields) },
                    encode: { AppFile.node(of: $0).value }
                )
            ),
            change: .keepsContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "endpoints",
            \.endpoints,
            summary: "Ports that are announced in DNS or served by the proxy.",
            format: FieldFormat(
                schema: .list(of: .anyOf(AppSchema.shortEndpoint, AppSchema.endpoint)),
                decode: { $0.endpoints($1.fields) },
                encode: { .array($0.map(AppFile.node(of:))) }
            ),
            change: .keepsContainer,
            role: .adminIf { endpoints, _ in Endpoint.privileges(of: endpoints) },
            visibility: .only { $0.map(\.visibleParts) }
        ),
        ServiceField(
            "ports",
            \.ports,
            summary: "Ports to publish on the nodes, such as `8080:80`.",
            format: FieldFormat(
                schema: .list(of: .anyOf(.string, AppSchema.port)),
                decode: { $0.ports($1.fields) },
                encode: { .array($0.map(AppFile.node(of:))) }
            ),
            change: .keepsContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "mode",
            \.isGlobal,
            summary: "A `global` service has one replica on each eligible node, including nodes that join later. It "
                + "cannot set `replicas`.",
            format: .either("a mode", false: "replicated", true: "global"),
            change: .keepsContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "replicas",
            \.replicas,
            summary: "The number of replicas. Default: 1, or the number set with `sctl scale`.",
            format: FieldFormat(
                schema: AppSchema.replicas,
                decode: { $0.replicas(ofService: $1.service, $1.fields) },
                encode: { .number("\($0)") }
            ),
            change: .keepsContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "placement_preference",
            \.placementPreference,
            summary: "Which nodes may run the replicas, and how to spread them.",
            format: .optional(
                FieldFormat(
                    schema: AppSchema.placementPreference,
                    decode: { $0.placementPreference($1.fields) },
                    encode: { AppFile.node(of: $0).value }
                )
            ),
            change: .keepsContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "lost_after",
            \.lostAfter,
            summary: "How long a node can be down before its replicas are rescheduled, up to `24h`. `0s` means never.",
            format: .duration(upTo: .seconds(86_400)),
            change: .keepsContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "on_return",
            \.onReturn,
            summary: "Whether to keep the original replica or its replacement when a lost node returns.",
            format: .choice("a return policy"),
            change: .keepsContainer,
            role: .deploy,
            visibility: .visible
        ),
        // Even the view role needs admin: the app's author would keep that access after their own was revoked.
        ServiceField(
            "api",
            \.api,
            summary: "Lets the containers use the API with this role, at `/run/stellar/stellar.sock`.",
            format: .optional(.choice("a role")),
            change: .recreatesContainer,
            role: .admin,
            visibility: .visible
        ),
        ServiceField(
            "networks",
            \.networks,
            summary: "The networks to join. Services can connect to each other only if they share one. Default: the "
                + "cluster-wide network named `default`.",
            format: .networks,
            change: .keepsContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "userns",
            \.userNamespace,
            summary: "With `auto`, root in the containers is an unprivileged user on the node.",
            format: .choice("a user namespace mode"),
            change: .recreatesContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "pid",
            \.pidNamespace,
            summary: "With `host`, the containers can see and signal the node's processes.",
            format: .choice("a namespace mode"),
            change: .recreatesContainer,
            role: .adminIf { mode, _ in mode == .host ? ["the host's PID namespace"] : [] },
            visibility: .visible
        ),
        ServiceField(
            "ipc",
            \.ipcNamespace,
            summary: "With `host`, the containers use the node's System V IPC objects and `/dev/shm`.",
            format: .choice("a namespace mode"),
            change: .recreatesContainer,
            role: .adminIf { mode, _ in mode == .host ? ["the host's IPC namespace"] : [] },
            visibility: .visible
        ),
        ServiceField(
            "availability",
            \.runsOnce,
            summary: "With `once`, a replica runs on at most one node, even during a network partition.",
            format: .either("an availability mode", false: "always", true: "once"),
            change: .keepsContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "restart",
            \.restart,
            summary: "When to restart a replica whose process exits.",
            format: FieldFormat(
                schema: .anyOf(.boolean, AppSchema.restartCondition, AppSchema.restart),
                decode: { $0.restart($1.fields) },
                encode: { AppFile.node(of: $0).value }
            ),
            change: .keepsContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "update",
            \.update,
            summary: "How replicas are replaced in a rolling update.",
            format: FieldFormat(
                schema: AppSchema.update,
                decode: { $0.update($1.fields) },
                encode: { AppFile.node(of: $0).value }
            ),
            change: .keepsContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "resources",
            \.resources,
            summary: "Limits on CPU, memory and processes.",
            format: FieldFormat(
                schema: AppSchema.resources,
                decode: { $0.resources($1.fields) },
                encode: { AppFile.node(of: $0).value }
            ),
            change: .recreatesContainer,
            role: .adminIf { resources, _ in resources.privileges },
            visibility: .visible
        ),
        ServiceField(
            "reservations",
            \.reservations,
            summary: "The CPU and memory that placement sets aside for each replica.",
            format: FieldFormat(
                schema: AppSchema.reservations,
                decode: { $0.reservations($1.fields, limits: $1.service.resources) },
                encode: { AppFile.node(of: Resources(cpuMillis: $0.cpuMillis, memory: $0.memory)).value }
            ),
            change: .keepsContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "health_check",
            \.healthCheck,
            summary: "The check that decides whether a replica gets traffic.",
            format: .optional(
                FieldFormat(
                    schema: AppSchema.healthCheck,
                    decode: { $0.healthCheck($1.fields) },
                    encode: { AppFile.node(of: $0).value }
                )
            ),
            change: .keepsContainer,
            role: .deploy,
            visibility: .only { $0?.visibleParts }
        ),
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
            format: FieldFormat(
                schema: AppSchema.capabilities,
                decode: { $0.capabilities($1.fields) },
                encode: { AppFile.node(of: $0).value }
            ),
            change: .recreatesContainer,
            role: .adminIf { capabilities, _ in capabilities.add.isEmpty ? [] : ["added capabilities"] },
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
                + "\(AppSchema.text(Service.maximumDrainTimeout)). Stellar cannot track connections by DNS name or "
                + "published port, so those get 250 ms and then `stop_grace_period`.",
            format: .duration(upTo: Service.maximumDrainTimeout),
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
            format: FieldFormat(
                schema: .strings,
                decode: { $0.extraHosts($1.fields) },
                encode: { .strings($0.map { "\($0.name)=\($0.address)" }) }
            ),
            change: .recreatesContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "ulimits",
            \.ulimits,
            summary: "The process's resource limits; see getrlimit(2).",
            format: FieldFormat(
                schema: AppSchema.ulimits,
                decode: { $0.ulimits($1.fields) },
                encode: { AppFile.node(of: $0).value }
            ),
            change: .recreatesContainer,
            role: .adminIf { limits, _ in limits.flatMap(\.privileges) },
            visibility: .visible
        ),
        ServiceField(
            "sysctls",
            \.sysctls,
            summary: "Kernel parameters: `net.*`, `kernel.shm*`, `kernel.msg*`, `kernel.sem` and `fs.mqueue.*`. "
                + "`proxy_arp`, `proxy_ndp` and `nonlocal_bind` settings need the `admin` role.",
            format: FieldFormat(schema: .stringMap, decode: { $0.sysctls($1.fields) }, encode: { .map($0) }),
            change: .recreatesContainer,
            role: .adminIf { sysctls, _ in Service.privileges(ofSysctls: sysctls) },
            visibility: .visible
        ),
        ServiceField(
            "shm_size",
            \.sharedMemory,
            summary: "The size of `/dev/shm`, in bytes or with a unit. Default: `64MiB`.",
            format: .optional(
                FieldFormat(schema: .size, decode: { $0.bytes($1.fields, $1.name) }, encode: { .number("\($0)") })
            ),
            change: .recreatesContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "logging",
            \.logging,
            summary: "How much of a replica's output is kept.",
            format: FieldFormat(
                schema: AppSchema.logging,
                decode: { $0.logging($1.fields) },
                encode: { AppFile.node(of: $0).value }
            ),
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
            summary: "Host devices, as `PATH[:DESTINATION[:ACCESS]]`, such as `/dev/ttyUSB0` or "
                + "`/dev/sdb:/dev/disk:r`. The access is any of `r`, `w` and `m`.",
            format: FieldFormat(
                schema: .strings,
                decode: { $0.devices($1.fields) },
                encode: { .strings($0.map { "\($0.source):\($0.destination):\($0.access)" }) }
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
            format: FieldFormat(
                schema: .list(of: AppSchema.step),
                decode: { $0.preStart($1.fields) },
                encode: { .array($0.map(AppFile.node(of:))) }
            ),
            change: .keepsContainer,
            role: .deploy,
            visibility: .only { $0.map(\.visibleParts) }
        ),
        ServiceField(
            "job",
            \.job,
            summary: "Makes the service a job, which runs to completion: in a deploy, on a schedule or on request.",
            format: .optional(
                FieldFormat(
                    schema: AppSchema.job,
                    decode: { $0.job($1.fields) },
                    encode: { AppFile.node(of: $0).value }
                )
            ),
            change: .keepsContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "files",
            \.files,
            summary: "Files and small directories that are deployed with the app.",
            format: FieldFormat(
                schema: .list(of: .anyOf(.string, AppSchema.file)),
                decode: { $0.files($1.fields, of: $1.service) },
                encode: { .array($0.map(\.node)) }
            ),
            change: .recreatesContainer,
            role: .adminIf { files, _ in files.flatMap { Mount.privileges(ofDestination: $0.destination) } },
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
            format: FieldFormat(
                schema: .list(of: .anyOf(.string, AppSchema.secretFile)),
                decode: { $0.secretFiles($1.fields, of: $1.service) },
                encode: { .array($0.map(AppFile.node(of:))) }
            ),
            change: .recreatesContainer,
            role: .adminIf { files, _ in files.flatMap { Mount.privileges(ofDestination: $0.destination) } },
            visibility: .visible
        ),
        ServiceField(
            "secret_versions",
            \.secretVersions,
            summary: "The versions of the service's secrets. Stellar sets this field, and ignores it in a deploy.",
            format: FieldFormat(schema: .stringMap, decode: { $0.secretVersions($1.fields) }, encode: { .map($0) }),
            change: .recreatesContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "build",
            \.build,
            summary: "How `sctl deploy` builds the image.",
            format: .optional(
                FieldFormat(
                    schema: .anyOf(.string, AppSchema.build),
                    decode: { $0.build($1.fields) },
                    encode: { AppFile.node(of: $0).value }
                )
            ),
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
    ]

    static let names = all.map(\.name)
}
