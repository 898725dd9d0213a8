import Glibc
import Logging
import StellarNet
import StellarRuntime
import StellarSystem

/// Gives up the rights of root that the daemon and its helper programs never need, before it reads anything of a stranger.
///
/// It keeps what makes containers' networks: that is much. Containers are not affected, because containerd starts them.
enum Confinement {
    static let capabilities: [Capability] = [
        .chown, .dacOverride, .fowner, .kill,  // folders for containers, and the proxy
        .fsetid, .setfcap, .mknod,  // everything that files in volumes may have
        .netAdmin, .netRaw, .sysAdmin,  // interfaces, iptables, network namespaces
        .setgid, .setuid,  // the maps of user namespaces, and Caddy's user
        .netBindService,  // names on port 53, the proxy on 80 and 443
        .sysPtrace,  // the name of the program that has a port, in /proc; the socket of wireguard-go
    ]

    /// By purpose, as `systemd-analyze syscall-filter` groups them.
    static let bannedCalls = """
        adjtimex clock_adjtime clock_adjtime64 clock_settime clock_settime64 settimeofday stime
        delete_module finit_module init_module
        kexec_file_load kexec_load reboot swapoff swapon
        ioperm iopl pciconfig_iobase pciconfig_read pciconfig_write
        perf_event_open process_vm_readv process_vm_writev ptrace
        add_key keyctl request_key
        acct bpf io_uring_enter io_uring_register io_uring_setup lookup_dcookie modify_ldt open_by_handle_at
        pivot_root quotactl quotactl_fd syslog userfaultfd vm86 vm86old
        """.split(whereSeparator: \.isWhitespace).map(String.init)

    /// Set in the environment of the confined process.
    private static let mark = "STELLAR_CONFINED"

    /// Does not return where the process was not confined yet: it starts again as the same process. Capabilities belong to
    /// threads, and only a new program has none with more.
    static func begin(_ logger: Logger) async {
        guard getenv(mark) == nil else { return }
        // A kernel with the older kind of iptables loads its module only for who may load modules.
        await HostModules.load()
        do { if !AppArmorProfile.isLoaded { try await AppArmorProfile.load() } } catch {
            logger.warning("cannot load the AppArmor profile for containers", metadata: ["reason": "\(error)"])
        }
        // The memory of the daemon, of Caddy and of credential helpers has keys.
        var none = rlimit()
        setrlimit(__rlimit_resource_t(RLIMIT_CORE.rawValue), &none)
        // `DirectoryOwner` changes only the user and the primary group.
        setgroups(0, nil)
        setenv(mark, "1", 1)
        var arguments = CommandLine.arguments.map { strdup($0) as UnsafeMutablePointer<CChar>? } + [nil]
        let refused = SystemCallBan.install(bannedCalls)
        let kept = Capability.keep(capabilities + (HostMounts.areSeparate ? [.sysChroot] : []))
        for (what, number) in [("system calls", refused), ("capabilities", kept)] where number != 0 {
            let reason = String(cString: strerror(number))
            logger.warning("the daemon keeps \(what) that it does not need", metadata: ["reason": "\(reason)"])
        }
        execv(Disk.ownProgram, &arguments)
    }
}
