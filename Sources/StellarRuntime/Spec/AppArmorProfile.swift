import StellarCore
import StellarSystem

/// The AppArmor profile of unprivileged containers. See apparmor.d(5).
///
/// Namespaces, capabilities and seccomp do most of the confining. The profile is a second barrier: it forbids mounts, and writes
/// to the kernel interfaces that a bug in runc could expose (for example CVE-2025-52881).
package enum AppArmorProfile {
    package static let name = "stellar-default"

    static let text = """
        profile \(name) flags=(attach_disconnected,mediate_deleted) {
          capability,
          dbus,
          file,
          network,
          ptrace,
          signal,
          umount,
          unix,
          deny mount,
          deny /proc/{kcore,sysrq-trigger} rwklx,
          deny /proc/sys/{fs,vm}/** w,
          deny /proc/sys/kernel/{core_*,hotplug,modprobe,poweroff_cmd,usermodehelper/**} w,
          deny /sys/{bus,class,devices,kernel,module,power}/** wl,
          deny /sys/{firmware,kernel/security}/** rwklx,
        }

        """

    /// Whether the kernel enforces AppArmor.
    package static var isSupported: Bool { ProcFile.read("/sys/module/apparmor/parameters/enabled") == "Y\n" }

    /// Whether the kernel has the profile. Only root can tell.
    package static var isLoaded: Bool {
        let profiles = ProcFile.read("/sys/kernel/security/apparmor/profiles") ?? ""
        return profiles.split(separator: "\n").contains { $0.hasPrefix("\(name) (") }
    }

    /// Loads or replaces the profile, if the kernel supports AppArmor. It needs CAP_MAC_ADMIN.
    package static func load() async throws {
        guard isSupported else { return }
        guard let parser = ProgramSearch.path(of: "apparmor_parser", in: "/usr/sbin:/sbin") else {
            throw StellarError(.failedPrecondition, "apparmor_parser is not installed")
        }
        let arguments = [parser, "--replace", "--skip-cache"]
        let end = try await HostProgram.run("apparmor_parser", command: arguments, input: Array(text.utf8))
        guard end.status == 0 else { throw end.failure }
    }
}
