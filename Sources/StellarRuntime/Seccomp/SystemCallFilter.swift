import CStellarSeccomp
import Glibc

/// A system call filter (seccomp(2)) for the daemon or a program that it runs. Containers have a ``SeccompProfile``.
package struct SystemCallFilter: Sendable {
    private struct Rule {
        /// Names that this architecture does not have are skipped.
        var names: [String]
        var action = SCMP_ACT_ALLOW
        var conditions: [scmp_arg_cmp] = []
    }

    private var defaultAction: UInt32
    private var rules: [Rule]

    /// Makes these calls fail with EPERM, and allows all others.
    package static func denying(_ names: [String]) -> Self {
        Self(defaultAction: SCMP_ACT_ALLOW, rules: [Rule(names: names, action: failing(with: EPERM))])
    }

    /// The allow list of a ``Sandbox``: the calls of an ordinary container, without those that SYS_ADMIN makes dangerous.
    ///
    /// Other calls fail with ENOSYS, which makes programs fall back to older ones.
    static var sandbox: Self {
        let withheld: Set = [
            "fanotify_mark", "ioctl", "ioprio_set", "listmount", "madvise", "ptrace", "socketcall", "statmount",
        ]
        let ordinary = SeccompSyscalls.always + SeccompSyscalls.byArchitecture.flatMap(\.names)
        let noNamespace = scmp_arg_cmp(
            arg: 0,
            op: SCMP_CMP_MASKED_EQ,
            datum_a: SeccompSyscalls.namespaceFlags,
            datum_b: 0
        )
        // MADV_HWPOISON (100) and MADV_SOFT_OFFLINE take memory out of service.
        let harmlessAdvice = scmp_arg_cmp(arg: 2, op: SCMP_CMP_LT, datum_a: 100, datum_b: 0)
        var rules = [
            Rule(names: ordinary.filter { !withheld.contains($0) }),
            Rule(names: ["clone"], conditions: [noNamespace]),
            Rule(names: ["madvise"], conditions: [harmlessAdvice]),
            Rule(names: ["ioctl"], action: failing(with: ENOTTY)),
        ]
        for family in [AF_INET, AF_INET6] {
            let isFamily = scmp_arg_cmp(arg: 0, op: SCMP_CMP_EQ, datum_a: UInt64(family), datum_b: 0)
            rules.append(Rule(names: ["socket"], conditions: [isFamily]))
        }
        return Self(defaultAction: failing(with: ENOSYS), rules: rules)
    }

    /// Installs the filter permanently, for all threads of this process and for its children.
    ///
    /// - Returns: 0 or an `errno` value. EINVAL means that the kernel does not support seccomp filters.
    package func install() -> Int32 { withContext { seccomp_load($0) } }

    /// Writes the filter to a file as a BPF program, for another process to install.
    func export(to descriptor: Int32) -> Int32 { withContext { seccomp_export_bpf($0, descriptor) } }

    /// `SCMP_ACT_ERRNO` of seccomp.h, which is a macro.
    private static func failing(with error: Int32) -> UInt32 { 0x5_0000 | UInt32(error) }

    private func withContext(_ body: (scmp_filter_ctx) -> Int32) -> Int32 {
        guard let filter = seccomp_init(defaultAction) else { return ENOMEM }
        defer { seccomp_release(filter) }
        // Also block calls made through other ABIs, such as 32-bit, which use different numbers.
        var result = seccomp_attr_set(filter, SCMP_FLTATR_ACT_BADARCH, Self.failing(with: EPERM))
        if result == 0 { result = seccomp_attr_set(filter, SCMP_FLTATR_CTL_TSYNC, 1) }
        for rule in rules {
            // A negative number means that the call exists only on other architectures.
            for number in rule.names.map({ seccomp_syscall_resolve_name($0) }) where number >= 0 && result == 0 {
                result = seccomp_rule_add_array(
                    filter,
                    rule.action,
                    number,
                    UInt32(rule.conditions.count),
                    rule.conditions
                )
            }
        }
        return result == 0 ? -body(filter) : -result
    }
}
