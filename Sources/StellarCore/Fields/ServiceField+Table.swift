extension ServiceField {
    /// The field table. CONTRIBUTING.md explains how to add a row.
    ///
    /// The order of the rows is the order of the encoded file. Reordering them changes ``SpecificationHash``, which would
    /// recreate running containers.
    static let all = generalFields + containerFields
    static let names = all.map(\.name)

    private static let generalFields: [ServiceField] = [
        ServiceField(
            "name",
            \.name,
            summary: "The service's name: a DNS label.",
            format: .text(AppSchema.name) { $0.requiredName($1.fields, $1.name, of: "the service") }.alwaysWritten,
            change: .recreatesContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "image",
            \.image,
            summary: "The image, such as `redis:alpine` or `redis@sha256:…`. Required without `build`. An image that "
                + "was pushed to the cluster takes precedence over the registry's.",
            format: .text { $0.image($1.fields, of: $1.owner.name) }.alwaysWritten,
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
            format: .object(Service.Process.table),
            change: .recreatesContainer,
            role: .deploy,
            visibility: .visible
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
            visibility: .only { labels, redaction in redaction == .freeText ? labels.withoutValues : labels }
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
            format: .list(of: Mount.table) { $0.mounts($1.fields) },
            change: .recreatesContainer,
            role: .adminIf { mounts, allowed in mounts.flatMap { $0.privileges(allowedMounts: allowed) } },
            visibility: .visible
        ),
        ServiceField(
            "volumes",
            \.volumes,
            summary: "Directories whose data outlives containers.",
            format: .list(of: Volume.table) { $0.volumes($1.fields, beside: $1.owner.mounts) },
            change: .recreatesContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "max_freeze",
            \.maxFreeze,
            summary: "How long a standby update or a backup may freeze the service to capture its volumes, up to `5m`.",
            format: .duration(upTo: .seconds(300)),
            change: .keepsContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "standby",
            \.standby,
            summary: "Keeps standby copies of the service's volumes on other nodes.",
            format: .optional(.object(StandbyPolicy.table)),
            change: .keepsContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "endpoints",
            \.endpoints,
            summary: "Ports that are announced in DNS or served by the proxy.",
            format: .list(of: Endpoint.table) { $0.endpoints($1.fields) },
            change: .keepsContainer,
            role: .adminIf { endpoints, _ in Endpoint.privileges(of: endpoints) },
            visibility: .visible
        ),
        ServiceField(
            "ports",
            \.ports,
            summary: "Ports to publish on the nodes, such as `8080:80`.",
            format: .list(of: PublishedPort.table) { $0.ports($1.fields) },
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
            summary: "The number of replicas. Default: 1. A number set with `sctl scale` holds until this one changes.",
            format: .number(AppSchema.replicas) { $0.replicas(ofService: $1.owner, $1.fields) },
            change: .keepsContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "placement_preference",
            \.placementPreference,
            summary: "Which nodes may run the replicas, and how to spread them.",
            format: .optional(.object(PlacementPreference.table).decoding { $0.placementPreference($1) }),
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
            format: .list(of: ServiceNetwork.table) { $0.networks($1.fields, of: $1.owner) },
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
            format: .object(RestartPolicy.table),
            change: .keepsContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "restart_unhealthy",
            \.restartsUnhealthy,
            summary: "Restarts a replica that has passed its health check and then becomes unhealthy, unless `restart` "
                + "forbids that. Work in progress may be lost.",
            format: .flag,
            change: .keepsContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "update",
            \.update,
            summary: "How replicas are replaced in a rolling update.",
            format: .object(UpdatePolicy.table),
            change: .keepsContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "resources",
            \.resources,
            summary: "Limits on CPU, memory and processes.",
            format: .object(Resources.table),
            change: .recreatesContainer,
            role: .adminIf { resources, _ in resources.privileges },
            visibility: .visible
        ),
        ServiceField(
            "reservations",
            \.reservations,
            summary: "The CPU and memory that placement sets aside for each replica.",
            format: .object(Reservations.table).decoding { $0.reservations($1) },
            change: .keepsContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "health_check",
            \.healthCheck,
            summary: "The check that decides whether a replica gets traffic.",
            format: .optional(.object(HealthCheck.table)),
            change: .keepsContainer,
            role: .deploy,
            visibility: .visible
        ),
        ServiceField(
            "image_check",
            \.imageCheck,
            summary: "The timing of the image's own health check, which runs if there is no `health_check`.",
            format: .object(HealthCheck.Timing.table),
            change: .keepsContainer,
            role: .deploy,
            visibility: .visible
        ),
    ]
}
