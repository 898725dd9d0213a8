import Glibc

/// The newest Caddy, containerd and CNI plugins, which `scripts/test/newest-programs.sh` unpacks.
package enum NewestPrograms {
    /// The value of `STELLAR_NEWEST`: the directory that the script filled. nil if the tests use the installed programs.
    package static var directory: String? { getenv("STELLAR_NEWEST").map { String(cString: $0) } }

    /// The flags that make a daemon use these CNI plugins and no others. Caddy and containerd are found through `PATH`.
    static var daemonFlags: [String] { directory.map { ["--cni-bin-path", "\($0)/usr/lib/cni"] } ?? [] }
}
