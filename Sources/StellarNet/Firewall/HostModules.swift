import StellarSystem

/// Preloads kernel modules that are otherwise loaded on first use.
package enum HostModules {
    /// Loads the iptables modules. Does nothing if iptables is not installed.
    package static func load() async {
        guard let path = ProgramSearch.path(of: "iptables") else { return }
        _ = try? await ProgramRun.output(of: path, ["-t", "nat", "-S", "PREROUTING"], command: path)
    }
}
