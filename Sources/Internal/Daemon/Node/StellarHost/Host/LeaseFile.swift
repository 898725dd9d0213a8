import StellarSystem

/// Persists the leases that this node has granted in the state directory. They survive a daemon restart, but not a
/// reboot.
package struct LeaseFile: Sendable {
    private var path: String
    private var run: String

    /// - Parameter directory: the state directory.
    package init(in directory: String) {
        path = "\(directory)/leases"
        // The boot id changes on every reboot (random(4)).
        run = ProcFile.read("/proc/sys/kernel/random/boot_id") ?? "\n"
    }

    /// - Returns: nil if there is no file, or if the machine has restarted since it was written.
    package func read() -> String? {
        guard let text = ProcFile.read(path), text.hasPrefix(run) else { return nil }
        return String(text.dropFirst(run.count))
    }

    /// Saves the grants. Errors are ignored: if the file is missing after a restart, other nodes only wait a little
    /// longer.
    package func write(_ text: String) {
        try? Disk.replace(path, with: run + text, mode: 0o600)
    }
}
