import CStellarSeccomp
import Glibc

/// Permanently blocks system calls for this process and its children (seccomp(2)).
package enum SystemCallBan {
    /// `SCMP_ACT_ERRNO` of seccomp.h, which is a macro.
    private static let failing: UInt32 = 0x5_0000
    /// Calls that libseccomp 2.5 does not know. New calls have the same number on all architectures.
    private static let newerCalls: [String: Int32] = ["open_tree_attr": 467]

    /// Installs the filter in all threads; each of the calls then fails with EPERM. Names that this architecture does not have are
    /// skipped.
    ///
    /// - Returns: 0 or an `errno` value. EINVAL means that the kernel does not support seccomp filters.
    package static func install(_ names: [String]) -> Int32 { withFilter(names) { seccomp_load($0) } }

    /// Writes the same filter to a file as a BPF program, for another process to install.
    static func export(_ names: [String], to descriptor: Int32) -> Int32 {
        withFilter(names) { seccomp_export_bpf($0, descriptor) }
    }

    private static func withFilter(_ names: [String], _ body: (scmp_filter_ctx) -> Int32) -> Int32 {
        guard let filter = seccomp_init(SCMP_ACT_ALLOW) else { return ENOMEM }
        defer { seccomp_release(filter) }
        let refusal = failing | UInt32(EPERM)
        // Also block calls made through other ABIs, such as 32-bit, which use different numbers.
        var result = seccomp_attr_set(filter, SCMP_FLTATR_ACT_BADARCH, refusal)
        if result == 0 { result = seccomp_attr_set(filter, SCMP_FLTATR_CTL_TSYNC, 1) }
        for name in names where result == 0 {
            let number = newerCalls[name] ?? seccomp_syscall_resolve_name(name)
            // A negative number means that the call exists only on other architectures.
            if number >= 0 { result = seccomp_rule_add_array(filter, refusal, number, 0, nil) }
        }
        return result == 0 ? -body(filter) : -result
    }
}
