import StellarCore
import StellarSystem

/// The AppArmor profile of unprivileged containers. See apparmor.d(5).
///
/// Namespaces, capabilities and seccomp do most of the confining. The profile is a second barrier: it forbids mounts, and writes
/// to the kernel interfaces that a bug in runc could expose (for example CVE-2025-52881).
package enum AppArmorProfile {
    package static let name = "stellar-default"

    /// The socket families that seccomp blocks too. It cannot see the family in the 32-bit socketcall(2).
    private static let networkRules: String = "deny network alg, deny network vsock,"

    /// The forms of the profile, the best one first. A parser rejects a whole profile for one name that it does not know.
    ///
    /// Without the `abi` line, AppArmor 3 may leave out the network rules for a mainline kernel.
    static let texts: [String] = [
        "abi <abi/3.0>,\n" + text(adding: networkRules), text(adding: networkRules), text(adding: ""),
    ]

    private static func text(adding rules: String) -> String {
        """
        profile \(name) flags=(attach_disconnected,mediate_deleted) {
          capability,
          dbus,
          file,
          network,
          ptrace,
          signal,
          umount,
          unix,
          \(rules)
          deny mount,
          deny /proc/{kcore,sysrq-trigger} rwklx,
          deny /proc/sys/{fs,vm}/** w,
          deny /proc/sys/kernel/{core_*,hotplug,modprobe,poweroff_cmd,usermodehelper/**} w,
          deny /sys/{bus,class,devices,kernel,module,power}/** wl,
          deny /sys/{firmware,kernel/security}/** rwklx,
        }

        """
    }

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
        try await loadFirst { text in
            let end = try await HostProgram.run("apparmor_parser", command: arguments, input: Array(text.utf8))
            guard end.status == 0 else { throw end.failure }
        }
    }

    /// Loads the best form that `parse` accepts. Throws if that form lacks the network rules, although it is then loaded.
    static func loadFirst(with parse: (String) async throws -> Void) async throws {
        for text in texts.dropLast() {
            if (try? await parse(text)) != nil { return }
        }
        try await parse(texts[texts.count - 1])
        throw StellarError(
            .failedPrecondition,
            "apparmor_parser cannot deny AF_ALG and AF_VSOCK, so the profile lacks those rules; upgrade AppArmor"
        )
    }
}
