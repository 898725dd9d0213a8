package import StellarCore

/// A directory or file of the host that a service writes to.
package struct HostMount: Sendable, Hashable, Codable {
    package var path: String
    /// The paths that backups leave out, relative to ``path``. An empty one is all of it.
    package var excluded: [String]

    package init(path: String, excluded: [String] = []) {
        self.path = path
        self.excluded = excluded
    }

    package var isBackedUp: Bool { !excluded.contains("") }
}

extension Service {
    /// The host paths that the service writes to, other than those of the system.
    package var hostMounts: [HostMount] {
        let written: Set<String> = dataFolders
        guard !written.isEmpty else { return [] }
        let destinations: [String] = volumes.map(\.destination) + mounts.map(\.destination)
        return mounts.filter { written.contains($0.source) && !$0.isReadOnly && !$0.source.isSystemPath }.map { mount in
            guard backup != .disabled else { return HostMount(path: mount.normalSource, excluded: [""]) }
            let inner: [String] = destinations.filter { $0.isPath(below: mount.destination) }
            let excluded: [String] = backupExclusions.filter { path in
                path.isPath(atOrBelow: mount.destination) && !inner.contains { path.isPath(atOrBelow: $0) }
            }
            return HostMount(path: mount.normalSource, excluded: excluded.map { $0.path(inside: mount.destination) })
        }
    }
}

extension String {
    /// These belong to the operating system or to a container runtime, with all that they contain.
    private static let systemTrees: [String] = [
        "/bin", "/boot", "/dev", "/lib", "/lib32", "/lib64", "/proc", "/run", "/sbin", "/snap", "/sys", "/usr/bin",
        "/usr/include", "/usr/lib", "/usr/lib32", "/usr/lib64", "/usr/libexec", "/usr/local/bin", "/usr/local/lib",
        "/usr/local/sbin", "/usr/sbin", "/usr/share/ca-certificates", "/usr/share/zoneinfo", "/usr/src", "/var/lock",
        "/var/run", "/var/lib/apt", "/var/lib/containerd", "/var/lib/containers", "/var/lib/dbus", "/var/lib/docker",
        "/var/lib/dpkg", "/var/lib/systemd", "/var/log/journal", "/etc/apt", "/etc/cni", "/etc/containerd",
        "/etc/docker", "/etc/fstab", "/etc/group", "/etc/gshadow", "/etc/hostname", "/etc/hosts", "/etc/localtime",
        "/etc/machine-id", "/etc/os-release", "/etc/passwd", "/etc/pki", "/etc/resolv.conf", "/etc/shadow", "/etc/ssh",
        "/etc/ssl", "/etc/stellar.json", "/etc/sudoers", "/etc/sudoers.d", "/etc/systemd", "/etc/timezone",
    ]
    /// These belong to the system too, but apps keep data in their subdirectories, such as `/var/lib/mysql`.
    private static let systemDirectories: [String] = [
        "/", "/etc", "/tmp", "/usr", "/usr/local", "/usr/local/share", "/usr/share", "/var", "/var/cache", "/var/lib",
        "/var/log", "/var/spool", "/var/tmp",
    ]

    /// Whether this absolute path has files of the host's system, which backups neither read nor restore.
    package var isSystemPath: Bool {
        Self.systemDirectories.contains("/" + pathParts.joined(separator: "/"))
            || Self.systemTrees.contains { isPath(atOrBelow: $0) }
    }
}
