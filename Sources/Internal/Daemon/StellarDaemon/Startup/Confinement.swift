import Glibc
import Logging
import StellarNet
import StellarRuntime
import StellarSystem
import SystemPackage

/// Drops the root privileges that the daemon and its helpers never need, before it reads any untrusted input.
///
/// Setting up container networks still needs many privileges. Containers are not affected, because containerd starts
/// them.
enum Confinement {
    static let capabilities: [Capability] = [
        .chown, .dacOverride, .fowner, .kill,  // directories for containers, and the proxy
        .fsetid, .setfcap, .mknod,  // file attributes in volumes
        .netAdmin, .netRaw, .sysAdmin,  // interfaces, iptables, network namespaces
        .setgid, .setuid,  // user namespace maps, and Caddy's user
        .netBindService,  // DNS on port 53, the proxy on 80 and 443
        .sysPtrace,  // finding a port's process in /proc; the socket of wireguard-go
    ]

    /// Grouped by purpose, as in `systemd-analyze syscall-filter`.
    static let bannedCalls = """
        adjtimex clock_adjtime clock_adjtime64 clock_settime clock_settime64 settimeofday stime
        delete_module finit_module init_module
        kexec_file_load kexec_load reboot swapoff swapon
        ioperm iopl pciconfig_iobase pciconfig_read pciconfig_write
        perf_event_open process_vm_readv process_vm_writev ptrace
        add_key keyctl request_key
        acct bpf io_uring_enter io_uring_register io_uring_setup lookup_dcookie modify_ldt open_by_handle_at
        quotactl quotactl_fd syslog userfaultfd vm86 vm86old
        """.split(whereSeparator: \.isWhitespace).map(String.init)

    /// Set in the environment of the confined process.
    private static let mark = "STELLAR_CONFINED"

    /// Confines the process and re-executes it, unless it is already confined. Capabilities are per thread, so only an
    /// exec guarantees that no thread keeps the old ones.
    static func begin(_ logger: Logger) async {
        guard getenv(mark) == nil else { return }
        // Load modules first: with legacy iptables, the kernel autoloads them only for a process that may load modules.
        await HostModules.load()
        // The loaded profile may be from an earlier release. The systemd unit replaces it, because there the daemon may not.
        do { if !HostMounts.areSeparate || !AppArmorProfile.isLoaded { try await AppArmorProfile.load() } } catch {
            logger.warning("cannot load the AppArmor profile for containers", metadata: ["reason": "\(error)"])
        }
        // Disable core dumps. The daemon, Caddy and credential helpers all hold keys in memory.
        var none = rlimit()
        setrlimit(__rlimit_resource_t(RLIMIT_CORE.rawValue), &none)
        // `DirectoryOwner` changes only the user and the primary group.
        setgroups(0, nil)
        setenv(mark, "1", 1)
        var arguments = CommandLine.arguments.map { strdup($0) as UnsafeMutablePointer<CChar>? } + [nil]
        let refused = SystemCallFilter.denying(bannedCalls).install()
        let kept = Capability.keep(capabilities + (HostMounts.areSeparate ? [.sysChroot] : []))
        for (what, number) in [("system calls", refused), ("capabilities", kept)] where number != 0 {
            let reason = Errno(rawValue: number).description
            logger.warning("cannot drop the \(what) that the daemon does not need", metadata: ["reason": "\(reason)"])
        }
        execv(Disk.ownProgram, &arguments)
    }
}
