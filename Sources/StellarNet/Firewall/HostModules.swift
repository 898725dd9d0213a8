/// Preloads kernel modules that are otherwise loaded on first use.
package enum HostModules {
    /// Loads the iptables modules. Does nothing if iptables is not installed.
    package static func load() async {
        guard let path = HostPrograms.iptables() else { return }
        _ = try? await HostPrograms.run(path, ["-t", "nat", "-S", "PREROUTING"], command: path)
    }
}
