import StellarCore

/// Describes how Stellar handles one key of a compose service.
///
/// Both the translator and the table in `Docs/Reference/ComposeKeys.md` use ``all``.
package struct ComposeKey: Sendable {
    enum Support: Sendable {
        case translated(@Sendable (inout ServiceTranslator, ComposeValue) -> Void)
        /// Leaving the key out changes nothing for the app.
        case ignored
        /// The key has no effect, and the user gets the remark as a warning.
        case warned
        /// The key is an error, unless it has one of these values, which change nothing. The remark is the remedy.
        /// The suggested override file drops a removable key.
        case refused(unless: [String] = [], isRemovable: Bool = false)
    }

    let names: [String]
    let support: Support
    let remark: String

    private init(_ names: String..., as support: Support, _ remark: String = "") {
        self.names = names
        self.support = support
        self.remark = remark
    }

    private static func field(_ path: String, _ convert: any KeyPath<ComposeValue, JSONNode> & Sendable) -> Support {
        .translated { $0.output.set(path, to: $1[keyPath: convert]) }
    }

    private static let sameName = Support.translated { $0.output.set($1.key, to: $1.asString) }
    private static let sameFlag = Support.translated { $0.output.set($1.key, to: $1.asBool) }
    private static let sameList = Support.translated { $0.output.set($1.key, to: $1.asStrings) }
    /// The loader has applied the key, or the translator reads it together with another key.
    private static let elsewhere = Support.translated { _, _ in }

    static let all: [ComposeKey] = [
        ComposeKey("image", "stop_signal", as: sameName),
        ComposeKey(
            "pull_policy",
            as: .translated { $0.pullPolicy($1) },
            "by default, a service keeps its image until `sctl deploy --pull`; `daily` and other intervals mean `always`"
        ),
        ComposeKey(
            "build",
            as: .translated { $0.build($1) },
            "see [Images](../Guides/Images.md)"
        ),
        ComposeKey("command", "entrypoint", as: elsewhere),
        ComposeKey("environment", as: field("process.env", \.asAssignments), "values may contain `secret://NAME`"),
        ComposeKey("env_file", "extends", "profiles", as: elsewhere),
        ComposeKey("user", as: field("process.user", \.asString)),
        ComposeKey("working_dir", as: field("process.workdir", \.asString)),
        ComposeKey(
            "labels",
            as: field("labels", \.asAssignments),
            "[Traefik labels](../../Examples/traefik/README.md) become endpoints"
        ),
        ComposeKey("init", "privileged", "read_only", "stdin_open", "tty", as: sameFlag),
        ComposeKey(
            "devices",
            "gpus",
            as: elsewhere,
            "see [Devices and GPUs](../Guides/Compose.md#use-devices-and-gpus)"
        ),
        ComposeKey("dns", "dns_search", "extra_hosts", "group_add", as: sameList),
        ComposeKey(
            "cap_add",
            as: field("capabilities.add", \.asStrings),
            "on the host network, `NET_RAW` is not a default"
        ),
        ComposeKey("cap_drop", as: field("capabilities.drop", \.asStrings)),
        ComposeKey(
            "security_opt",
            as: .translated { $0.securityOptions($1) },
            "`no-new-privileges`; seccomp options are refused"
        ),
        ComposeKey("sysctls", as: field("sysctls", \.node)),
        ComposeKey("ulimits", as: .translated { $0.ulimits($1) }),
        ComposeKey("shm_size", as: .translated { $0.size("shm_size", $1) }),
        ComposeKey("mem_limit", as: .translated { $0.size("resources.memory", $1) }),
        ComposeKey("mem_reservation", as: .translated { $0.size("reservations.memory", $1) }, "affects only placement"),
        ComposeKey("cpus", as: .translated { $0.limit("resources.cpu", $1) }),
        ComposeKey("cpu_quota", as: .translated { $0.cpuQuota($1) }, "becomes `cpus`"),
        ComposeKey("cpu_period", as: elsewhere, "only scales `cpu_quota`"),
        ComposeKey("pids_limit", as: .translated { $0.limit("resources.pids", $1) }, "the default is 4096"),
        ComposeKey("oom_score_adj", as: field("resources.oom_score_adj", \.asNumber)),
        ComposeKey(
            "runtime",
            as: .translated { $0.runtime($1) },
            "`nvidia`, and containerd runtimes such as `io.containerd.runsc.v1`"
        ),
        ComposeKey("platform", as: .translated { $0.platform($1) }, "each node runs the image for its own CPU"),
        ComposeKey("volumes", as: .translated { $0.mounts($1) }, "see [Compose](../Guides/Compose.md)"),
        ComposeKey("tmpfs", as: .translated { $0.tmpfs($1) }),
        ComposeKey("configs", as: .translated { $0.configs($1) }, "from `file`, `content` or `environment`"),
        ComposeKey("secrets", as: .translated { $0.secrets($1) }, "see [Secrets](../Guides/Secrets.md)"),
        ComposeKey("ports", as: .translated { $0.ports($1) }, "a port without a host port is not published"),
        ComposeKey(
            "network_mode",
            as: .translated { $0.networkMode($1) },
            "`host`, `none`, `bridge` and `service:NAME`"
        ),
        ComposeKey("ipc", "pid", as: .translated { $0.namespace($1) }, "`host`, which needs the `admin` role"),
        ComposeKey("networks", as: elsewhere, "without fixed addresses"),
        ComposeKey(
            "container_name",
            as: .translated { $0.addAlias($1.text, at: $1) },
            "becomes a DNS name; without ports, an update stops the old replica first"
        ),
        ComposeKey("hostname", as: .translated { $0.hostname($1) }),
        ComposeKey("links", as: elsewhere),
        ComposeKey(
            "depends_on",
            as: .translated { $0.dependencies($1) },
            "a service that must complete becomes a [job](../Guides/Jobs.md)"
        ),
        ComposeKey(
            "healthcheck",
            as: .translated { $0.healthCheck($1) },
            "decides traffic, startup order and the outcome of a deploy"
        ),
        ComposeKey("restart", as: .translated { $0.restart($1) }, "the default is `on-failure`"),
        ComposeKey("stop_grace_period", as: sameName),
        ComposeKey("pre_start", as: .translated { $0.preStart($1) }, "with the service's own image, once per deploy"),
        ComposeKey("logging", as: .translated { $0.logging($1) }, "`max-size`, `max-file` and `driver: none`"),
        ComposeKey("scale", as: field("replicas", \.asNumber)),
        ComposeKey(
            "deploy",
            as: .translated { $0.deploy($1) },
            "`mode`, `replicas`, `resources`, `restart_policy`, `update_config` and `placement`"
        ),
        ComposeKey("triggers", as: .translated { $0.triggers($1) }, "in `x-jobs` and `jobs`: `manual` or `schedule`"),
        ComposeKey("x-ports", as: .translated { $0.proxyPorts($1) }, "see [HTTPS](../Guides/HTTPS.md)"),
        ComposeKey(
            "x-machines",
            as: field("placement_preference.node_ids", \.asStrings),
            "the nodes that may run the service"
        ),
        ComposeKey(
            "expose",
            as: elsewhere,
            "marks a server, which is updated without a gap; other services can reach all ports anyway"
        ),
        ComposeKey("x-stellar", as: elsewhere, "the fields of the [app file](AppFile.md) that Compose has no key for"),

        ComposeKey("cpu_count", "cpu_percent", as: .ignored, "Docker applies them only on Windows"),
        ComposeKey("attach", "develop", "exclude_from_hc", "isolation", as: .ignored),
        ComposeKey("annotations", as: .warned, "the runtime gets no annotations; use `labels` for metadata"),
        ComposeKey("pull_refresh_after", as: .warned, "use `pull_policy: always` or `sctl deploy --pull`"),
        ComposeKey("cpu_shares", as: .warned, "limit the CPU with `cpus`"),
        ComposeKey("mem_swappiness", "memswap_limit", as: .warned, "`mem_limit` limits memory and swap together"),
        ComposeKey("oom_kill_disable", as: .warned, "the kernel can still kill the process; see `oom_score_adj`"),
        ComposeKey("x-caddy", as: .warned, "put the routes in `x-ports`"),
        ComposeKey("x-pre_deploy", as: .warned, "use `pre_start`"),
        ComposeKey("domainname", as: .warned, "put the full name in `hostname`"),
        ComposeKey("dns_opt", as: .warned, "containers use the default resolver options"),
        ComposeKey("label_file", as: .warned, "move the labels to `labels`"),

        ComposeKey("volumes_from", as: .refused(), "mount the same named volumes in both services"),
        ComposeKey("external_links", as: .refused(), "put both services on an external network"),
        ComposeKey("post_start", "pre_stop", as: .refused(), "use `pre_start`, or run the command from the entrypoint"),
        ComposeKey(
            "cpu_rt_period",
            "cpu_rt_runtime",
            "cpuset",
            as: .refused(isRemovable: true),
            "limit the CPU with `cpus`"
        ),
        ComposeKey("device_cgroup_rules", as: .refused(), "list the device files in `devices`"),
        ComposeKey(
            "cgroup",
            "uts",
            as: .refused(unless: ["private"], isRemovable: true),
            "each container has its own namespaces, so remove the key if the service can work without it"
        ),
        ComposeKey("models", "provider", as: .refused(), "run the server as a service with an `image`"),
        ComposeKey("userns_mode", as: .refused(unless: ["host"]), "use `userns` in `x-stellar`"),
        ComposeKey(
            "blkio_config",
            "cgroup_parent",
            "credential_spec",
            "mac_address",
            "storage_opt",
            "use_api_socket",
            as: .refused(unless: ["false"], isRemovable: true),
            "remove the key if the service can work without it"
        ),
    ]

    static let names = all.flatMap(\.names)

    /// The keys that have an effect.
    package static var supportedNames: [String] {
        all.filter { if case .translated = $0.support { true } else { false } }.flatMap(\.names)
    }

    /// The support table, in Markdown.
    package static var table: String {
        let rows = all.map { key in
            let support =
                switch key.support {
                case .translated: "supported"
                case .ignored: "ignored"
                case .warned: "ignored, with a warning"
                case .refused: "refused"
                }
            return "| \(key.names.map { "`\($0)`" }.joined(separator: ", ")) | \(support) | \(key.remark) |\n"
        }
        return "| Key | Support | Notes |\n|---|---|---|\n" + rows.joined()
    }
}
