import CStellarSeccomp

extension SeccompProfile {
    /// Returns the default profile for unprivileged containers.
    ///
    /// System calls that it does not list fail with EPERM. It blocks calls that reach outside a container or into
    /// little-used parts of the kernel: mounts, namespaces, keyrings, BPF, kernel modules and the clock. Granting a
    /// capability also allows the calls that need it.
    ///
    /// - Parameter capabilities: the container's capabilities by name, e.g. `CAP_CHOWN`.
    package static func standard(capabilities: some Collection<String>) -> SeccompProfile {
        standard(capabilities: Set(capabilities), architectures: nativeArchitectures(), exists: isKnown)
    }

    /// Builds the default profile for the given architectures, without inspecting the host.
    static func standard(
        capabilities: Set<String>,
        architectures: [String],
        exists: (String) -> Bool
    ) -> SeccompProfile {
        var allowed = Set(SeccompSyscalls.always)
        for entry in SeccompSyscalls.byCapability where capabilities.contains(entry.capability) {
            allowed.formUnion(entry.names)
        }
        for entry in SeccompSyscalls.byArchitecture where !Set(architectures).isDisjoint(with: entry.architectures) {
            allowed.formUnion(entry.names)
        }

        var rules = [Rule(allowed.filter(exists).sorted())]
        // Rules for one call are alternatives. The kernel takes the lower 32 bits of the family, and a filter sees 64.
        rules += Constants.families.map { mask, value in
            Rule(["socket"], args: [Argument(index: 0, value: mask, valueTwo: value, op: .maskedEqual)])
        }
        rules += Constants.personalities.map { personality in
            Rule(["personality"], args: [Argument(index: 0, value: personality, op: .equal)])
        }
        if !capabilities.contains("CAP_SYS_ADMIN") {
            // s390 swaps the first two arguments of clone(2).
            let flags: UInt32 = architectures.contains("SCMP_ARCH_S390X") ? 1 : 0
            let noNamespace = Argument(
                index: flags,
                value: SeccompSyscalls.namespaceFlags,
                valueTwo: 0,
                op: .maskedEqual
            )
            rules.append(Rule(["clone"], args: [noNamespace]))
            // The flags of clone3 are in memory, where a filter cannot look. ENOSYS makes libc fall back to clone.
            if exists("clone3") {
                rules.append(Rule(["clone3"], .fail, errnoRet: Constants.enosys))
            }
        }
        return SeccompProfile(
            defaultAction: .fail,
            defaultErrnoRet: Constants.eperm,
            architectures: architectures,
            syscalls: rules
        )
    }

    private enum Constants {
        static let eperm: UInt32 = 1
        static let enosys: UInt32 = 38
        /// The allowed socket families, as mask and value pairs. Covers 0 to 47 except AF_ALG (38, a large attack
        /// surface that few applications need) and AF_VSOCK (40, which reaches the hypervisor regardless of network
        /// namespaces).
        static let families: [(UInt64, UInt64)] = [
            (0xFFFF_FFE0, 0), (0xFFFF_FFFC, 32), (0xFFFF_FFFE, 36), (0xFFFF_FFFF, 39), (0xFFFF_FFFF, 41),
            (0xFFFF_FFFE, 42), (0xFFFF_FFFC, 44),
        ]
        /// PER_LINUX, PER_LINUX32, UNAME26 with each of them, and the query of the present one (personality(2)).
        static let personalities: [UInt64] = [0x0, 0x8, 0x20000, 0x20008, 0xFFFF_FFFF]
    }

    /// Whether libseccomp knows a call for this processor or for its 32-bit forms (negative pseudo numbers).
    private static func isKnown(_ name: String) -> Bool {
        // __NR_SCMP_ERROR
        seccomp_syscall_resolve_name(name) != -1
    }

    /// This processor's instruction sets, by the specification's names, native first.
    ///
    /// x32 is left out, as few kernels support it (Debian's only with a boot parameter): for every container runc
    /// compiles the profile once per instruction set, a millisecond or more each.
    private static func nativeArchitectures() -> [String] {
        // AUDIT_ARCH_… of linux/audit.h: ELF machine, 64-bit and little-endian bits.
        switch seccomp_arch_native() {
        case 0xC000_003E: ["SCMP_ARCH_X86_64", "SCMP_ARCH_X86"]
        case 0x4000_0003: ["SCMP_ARCH_X86"]
        case 0xC000_00B7: ["SCMP_ARCH_AARCH64", "SCMP_ARCH_ARM"]
        case 0x4000_0028: ["SCMP_ARCH_ARM"]
        case 0xC000_00F3: ["SCMP_ARCH_RISCV64"]
        case 0xC000_0015: ["SCMP_ARCH_PPC64LE"]
        case 0x8000_0016: ["SCMP_ARCH_S390X", "SCMP_ARCH_S390"]
        // No list: runc then uses the native one.
        default: []
        }
    }
}
