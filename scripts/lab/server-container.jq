# The OCI runtime configuration of a machine in servers.sh. It can run systemd and nested containers, but cannot set the clock,
# reboot or load modules. It separates tests from this machine, and is not a security boundary.
def mount($type; $target; $options): {type: $type, source: $type, destination: $target, options: $options};

[
    "AUDIT_WRITE", "CHOWN", "DAC_OVERRIDE", "DAC_READ_SEARCH", "FOWNER", "FSETID", "IPC_OWNER", "KILL", "LEASE", "MKNOD",
    "NET_ADMIN", "NET_BIND_SERVICE", "NET_RAW", "SETFCAP", "SETGID", "SETPCAP", "SETUID", "SYS_ADMIN", "SYS_CHROOT", "SYS_NICE",
    "SYS_PTRACE" | "CAP_" + .
] as $capabilities | {
    ociVersion: "1.0.2",
    hostname: $name,
    root: {path: "root"},
    process: {
        args: ["/bin/sh", "-ec", $script],
        cwd: "/",
        env: ["PATH=/usr/sbin:/usr/bin", "container=other"],
        capabilities: {bounding: $capabilities, effective: $capabilities, permitted: $capabilities}
    },
    mounts: [
        mount("proc"; "/proc"; []),
        mount("sysfs"; "/sys"; ["ro"]),
        mount("cgroup"; "/sys/fs/cgroup"; ["rw"]),
        mount("tmpfs"; "/run"; ["mode=755"]),
        mount("tmpfs"; "/dev"; ["mode=755"]),
        mount("tmpfs"; "/dev/shm"; ["mode=1777"]),
        mount("devpts"; "/dev/pts"; ["newinstance", "ptmxmode=0666", "mode=0620", "gid=5"]),
        ($ARGS.positional[] | split(":") | {type: "bind", source: .[0], destination: .[1], options: ["bind", .[2]]})
    ],
    linux: {
        cgroupsPath: "/\($lab)-\($name)",
        namespaces: [{type: ("pid", "ipc", "uts", "mount", "cgroup")}, {type: "network", path: "/run/netns/\($lab)-\($name)"}],
        devices: [{path: "/dev/net/tun", type: "c", major: 10, minor: 200, fileMode: 438}],
        resources: {devices: [
            {allow: false, access: "rwm"},
            {allow: true, type: "c", major: 10, minor: 200, access: "rwm"},
            # Docker allows /dev/console in each of its containers, and fails if the parent cgroup does not.
            {allow: true, type: "c", major: 5, minor: 1, access: "rwm"}
        ]},
        # Hide AppArmor, whose profiles would be loaded into this machine's kernel.
        maskedPaths: ["/proc/kmsg", "/proc/sysrq-trigger", "/sys/module/apparmor"]
    }
}
