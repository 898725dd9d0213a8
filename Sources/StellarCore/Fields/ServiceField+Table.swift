extension ServiceField {
    /// The field table. CONTRIBUTING.md explains how to add a row.
    ///
    /// The order of the rows is the order of the encoded file. Reordering them changes ``SpecificationHash``, which would
    /// recreate running containers.
    static let all: [ServiceField] = [
        ServiceField(
            "name",
            \.name,
            summary: "The name of the service: a DNS label.",
            format: .required(AppSchema.name) { $0.requiredName($1.fields, $1.name, of: "the service") },
            change: .recreatesContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "image",
            \.image,
            summary: "The image reference, such as redis:alpine.",
            format: .required(.string) { $0.image($1.fields, of: $1.service.name) },
            change: .recreatesContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "pull_policy",
            \.pullPolicy,
            summary: "When to ask the registry which image the tag names.",
            format: .optional(.choice("a pull policy")),
            change: .keepsContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "runtime",
            \.runtime,
            summary: "The containerd runtime.",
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
            summary: "The id of the node that must run every replica.",
            format: .optional(.text { $0.nodeID($1.fields) }),
            change: .keepsContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "process",
            \.process,
            summary: "The program, its user and its environment.",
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
            summary: "Labels of each container, as key=value.",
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
            summary: "If false, the containers have only a loopback interface. With host, they use the node's network.",
            format: FieldFormat(
                schema: .anyOf(.boolean, .words(["host"])),
                decode: { $0.networkMode($1.fields) },
                encode: { $0 == .host ? .string("host") : .bool($0 == .cluster) }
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
            summary: "Directories that outlive containers. Services that use the same name share a volume.",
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
            "standby",
            \.standby,
            summary: "Keeps copies of the service's volumes on other nodes.",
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
            summary: "Ports to publish on the nodes, such as 8080:80. A container port alone is short for an endpoint.",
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
            summary: "A global service has one replica on each node.",
            format: .either("a mode", false: "replicated", true: "global"),
            change: .keepsContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "replicas",
            \.replicas,
            summary: "The number of containers.",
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
            summary: "How long a node is gone before its replicas start on other nodes. 0s is never.",
            format: .duration(upTo: .seconds(86_400)),
            change: .keepsContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "on_return",
            \.onReturn,
            summary: "Which replica stays when a lost node returns.",
            format: .choice("a policy"),
            change: .keepsContainer,
            role: .deploy,
            visibility: .visible
        ),
        // Even the view role needs admin: the app's author would keep that access after their own was revoked.
        ServiceField(
            "api",
            \.api,
            summary: "The role with which the containers may use the API.",
            format: .optional(.choice("a role")),
            change: .recreatesContainer,
            role: .admin,
            visibility: .visible
        ),
        ServiceField(
            "isolated",
            \.isIsolated,
            summary: "If true, other apps reach only the service's endpoints and ports.",
            format: .flag,
            change: .recreatesContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "userns",
            \.userNamespace,
            summary: "With auto, root in the containers is an unprivileged user on the node.",
            format: .choice("a user namespace"),
            change: .recreatesContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "availability",
            \.runsOnce,
            summary: "With once, a replica runs on at most one node, even during a network partition.",
            format: .either("an availability", false: "always", true: "once"),
            change: .keepsContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "restart",
            \.restart,
            summary: "When to restart a container whose process exits.",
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
            role: .adminIf { resources, _ in (resources.outOfMemoryScore ?? 0) < 0 ? ["an oom_score_adj below 0"] : []
            },
            visibility: .visible
        ),
        ServiceField(
            "health_check",
            \.healthCheck,
            summary: "The check that decides whether a replica gets requests.",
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
            summary: "If true, the containers are as powerful as root on the node.",
            format: .flag,
            change: .recreatesContainer,
            role: .admin,
            visibility: .visible
        ),
        ServiceField(
            "drain_timeout",
            \.drainTimeout,
            summary: "How long the proxy's requests may take to finish before the stop signal.",
            format: .duration(upTo: Service.maximumDrainTimeout),
            change: .keepsContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "stop_grace_period",
            \.stopGracePeriod,
            summary: "The time from the stop signal to SIGKILL.",
            format: .duration(upTo: AppDecoder.maximumStopGracePeriod),
            change: .keepsContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "stop_signal",
            \.stopSignal,
            summary: "The signal that asks the process to exit, such as SIGQUIT.",
            format: .optional(.text { $0.stopSignal($1.fields) }),
            change: .recreatesContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "hostname",
            \.hostname,
            summary: "The host name. The default is the container's id.",
            format: .optional(.text { $0.hostname($1.fields) }),
            change: .recreatesContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "extra_hosts",
            \.extraHosts,
            summary: "Additional entries of /etc/hosts, as NAME=ADDRESS or NAME=host-gateway.",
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
            summary: "Limits of the process; see getrlimit(2).",
            format: FieldFormat(
                schema: AppSchema.ulimits,
                decode: { $0.ulimits($1.fields) },
                encode: { AppFile.node(of: $0).value }
            ),
            change: .recreatesContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "sysctls",
            \.sysctls,
            summary: "Kernel parameters of the container.",
            format: FieldFormat(schema: .stringMap, decode: { $0.sysctls($1.fields) }, encode: { .map($0) }),
            change: .recreatesContainer,
            role: .adminIf { sysctls, _ in Service.privileges(ofSysctls: sysctls) },
            visibility: .visible
        ),
        ServiceField(
            "shm_size",
            \.sharedMemory,
            summary: "The size of /dev/shm.",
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
            summary: "How much of a container's output is kept.",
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
            summary: "If true, an init process forwards signals and reaps orphans.",
            format: .flag,
            change: .recreatesContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "devices",
            \.devices,
            summary: "Devices of the node, such as /dev/ttyUSB0.",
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
            summary: "Commands that must succeed before a new revision starts, such as a migration.",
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
            summary:
                "Files and small directories that are deployed with the app, such as ./nginx.conf:/etc/nginx/nginx.conf.",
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
            summary: "If true, the process gets a terminal.",
            format: .flag,
            change: .recreatesContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "stdin_open",
            \.keepsInputOpen,
            summary: "If true, the process's standard input stays open.",
            format: .flag,
            change: .recreatesContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "dns",
            \.dnsServers,
            summary: "The DNS servers for names outside the cluster.",
            format: .list(of: "IP address", isValid: AppDecoder.isAddress),
            change: .recreatesContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "dns_search",
            \.dnsSearchDomains,
            summary: "The DNS search domains.",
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
            summary: "Additional groups of the process: numbers, or names from the image's /etc/group.",
            format: .list(of: "group name or number") { $0.utf8.count <= 255 && Name.isWord($0, marks: "_-.") },
            change: .recreatesContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "no_new_privileges",
            \.noNewPrivileges,
            summary: "If true, setuid programs such as sudo cannot gain privileges.",
            format: .flag,
            change: .recreatesContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "aliases",
            \.aliases,
            summary: "Additional DNS names of the service, for containers of the same app.",
            format: .list(of: "DNS name (letters, digits, _, - and .)", isValid: Name.isAlias),
            change: .recreatesContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "secrets",
            \.secrets,
            summary: "The secrets that the containers get as files, by default in /run/secrets.",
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
            summary: "How sctl deploy builds the image: a directory, or an object.",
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
    ]

    static let names = all.map(\.name)
}
