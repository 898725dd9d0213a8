import StellarCore
import StellarNet

extension Examination {
    /// The free space below which an image or two can fill the disk.
    private static let littleSpace: UInt64 = 2 << 30
    /// The minimum MTU of IPv6 (RFC 8200, section 5), which many apps rely on.
    private static let leastPacketBytes = 1280
    /// The cgroup controllers that container limits need.
    private static let neededControllers: Set<String> = ["cpu", "memory", "pids"]

    /// The results of all checks, with the most fundamental first.
    var findings: [Finding] {
        guard isRoot else {
            return [.problem("cannot check the host without root privileges", "sudo stellar doctor")]
        }
        return kernel + [containerdFinding] + disks + hostFindings + daemonFindings
    }

    /// The findings that a running daemon would not notice in its other work.
    var hostFindings: [Finding] { isRoot ? [cgroup] + tools + confinement + network + firewall + [clock] : [] }

    private var kernel: [Finding] {
        let failed = attempts.compactMap { attempt in
            attempt.error.map { Finding.problem("cannot use \(attempt.what): \($0)", attempt.remedy) }
        }
        let worked = attempts.filter { $0.error == nil }.map(\.what)
        let supported = "the kernel supports \(worked.joined(separator: ", "))"
        return failed + (worked.isEmpty ? [] : [.ok(supported)])
    }

    private var cgroup: Finding {
        guard let controllers else {
            return .warning(
                "the host uses cgroup v1, which containerd and runc are phasing out",
                "boot with systemd.unified_cgroup_hierarchy=1"
            )
        }
        let missing = Self.neededControllers.subtracting(controllers).sorted()
        guard missing.isEmpty else {
            return .problem(
                "cgroup v2 controllers are missing: \(missing.joined(separator: ", ")); "
                    + "these container limits will fail",
                "remove cgroup_disable= from the kernel command line. On a Raspberry Pi, add cgroup_enable=memory to "
                    + "/boot/firmware/cmdline.txt. In a container, delegate the controllers"
            )
        }
        return .ok("cgroup v2 can limit CPU, memory and processes")
    }

    private var tools: [Finding] {
        let missing = programs.filter { !$0.isThere }.map { program in
            let text = "\(program.name) is not installed"
            return program.isOptional ? Finding.warning(text, program.remedy) : .problem(text, program.remedy)
        }
        let present = programs.filter(\.isThere).map(\.name).joined(separator: ", ")
        return missing + (present.isEmpty ? [] : [.ok("installed: \(present)")])
    }

    private var containerdFinding: Finding {
        switch containerd {
        case .failed(let reason):
            return .problem(reason, "apt-get install containerd; systemctl enable --now containerd")
        case .version(let version):
            guard let numbers = Self.numbers(ofVersion: version), numbers < (1, 6, 0) else {
                return .ok("containerd \(version) responds")
            }
            return .problem("containerd \(version) is too old", "install containerd 1.6 or later")
        }
    }

    /// Parses a version such as `1.6.20~ds1` or `v2.1.4`.
    private static func numbers(ofVersion version: String) -> (Int, Int, Int)? {
        let numbers = version.split { !$0.isNumber }.prefix(3).compactMap { Int($0) }
        return numbers.count == 3 ? (numbers[0], numbers[1], numbers[2]) : nil
    }

    /// The container escapes in a release of runc, from its security advisories.
    private static func escapes(inRunc version: (Int, Int, Int)) -> [String] {
        let hasRaces = version < (1, 2, 8) || version >= (1, 3, 0) && version < (1, 3, 3)
        return (version < (1, 1, 12) ? ["CVE-2024-21626"] : [])
            + (hasRaces ? ["CVE-2025-31133", "CVE-2025-52565", "CVE-2025-52881"] : [])
    }

    private var confinement: [Finding] {
        var findings: [Finding] = []
        if let sandboxFailure {
            findings.append(
                .problem(
                    "volumes cannot be backed up, moved or deleted, because their sandbox fails: \(sandboxFailure)",
                    "find out what denies it, with: journalctl -k --grep DENIED"
                )
            )
        }
        if let runcVersion, let escapes = Self.numbers(ofVersion: runcVersion).map(Self.escapes), !escapes.isEmpty {
            findings.append(
                .warning(
                    "runc \(runcVersion) has known container escapes: \(escapes.joined(separator: ", "))",
                    "upgrade to runc 1.2.8, 1.3.3 or later, unless your distribution has backported the fixes"
                )
            )
        }
        if let hasAppArmorProfile {
            findings.append(
                hasAppArmorProfile
                    ? .ok("AppArmor confines new containers")
                    : .warning(
                        "containers run without an AppArmor profile",
                        "apt-get install apparmor; systemctl restart stellar"
                    )
            )
        }
        return findings
    }

    private var disks: [Finding] {
        space.map { place in
            let text = "\(place.path) has \(place.bytes >> 20) MiB free"
            return place.bytes < Self.littleSpace
                ? .warning(text, "find what uses the disk: \(Remedy("cluster", "health", "--disk"))") : .ok(text)
        }
    }

    private var network: [Finding] {
        var findings = heldPorts.map { held in
            Finding.problem(
                "port \(held.port), needed for \(held.use), is in use by \(held.holder)",
                "stop that process, or choose another port with \(held.flag)"
            )
        }
        if hasBothFirewalls {
            findings.append(
                .warning(
                    "the firewall has both iptables-legacy and nftables rules; packets must pass both",
                    "list the legacy rules with 'iptables-legacy-save', and move them to nftables"
                )
            )
        }
        if let link {
            let text = "\(link.interface) has an MTU of \(link.packetBytes) bytes"
            findings.append(
                link.packetBytes < Self.leastPacketBytes
                    ? .warning("\(text); many apps need at least \(Self.leastPacketBytes)", "raise its MTU") : .ok(text)
            )
        }
        return findings
    }

    private var firewall: [Finding] {
        var ports = [
            Finding.note("open these ports to the other nodes: \(nodePorts.joined(separator: ", "))"),
            Finding.note("open these ports for web apps: \(proxyPorts.joined(separator: ", "))"),
        ]
        if let firewalld {
            let closed = firewalld.closedPorts.joined(separator: ", ")
            guard firewalld.blockedInterfaces.isEmpty else {
                let text =
                    "firewalld blocks the traffic of containers" + (closed.isEmpty ? "" : ", and the ports \(closed)")
                return [.problem(text, firewalld.remedy)]
            }
            // The owner may have closed any of the others on purpose.
            let blocksVisitors =
                isProxyRunning
                && proxyPorts.allSatisfy { port in firewalld.closedPorts.contains { port.hasPrefix($0) } }
            let text = "firewalld blocks the ports \(closed)"
            if !closed.isEmpty {
                ports = [Finding(grade: blocksVisitors ? .problem : .warning, text: text, remedy: firewalld.remedy)]
            }
        }
        switch containerDNS {
        case nil: return ports
        case .answered: return ports + [.ok("DNS works from inside a container")]
        case .noContainer:
            return ports + [.note("DNS was not tested from a container: deploy an app to this node first")]
        case .noAnswer(let container):
            let problem = Finding.problem(
                "DNS does not work in containers: \(container) got no answer from this node's nameserver",
                "allow incoming UDP and TCP port 53 on interface \(bridge) in the host's firewall (nft list ruleset)"
            )
            return ports + [problem]
        }
    }

    private var clock: Finding {
        let remedy = "install systemd-timesyncd or chrony; Stellar uses timestamps to resolve conflicting writes"
        switch isClockSynchronized {
        case true?: return .ok("the clock is synchronized")
        case false?: return .warning("the clock is not synchronized", remedy)
        case nil: return .warning("cannot check whether the clock is synchronized", "make sure that an NTP client runs")
        }
    }

    private var daemonFindings: [Finding] {
        switch daemon {
        case .notRunning: [dataProblem ?? .ok("the daemon is not running; start it with: stellar server")]
        case .silent(let reason):
            [.problem("the daemon does not respond: \(reason)", "see its log: journalctl -u stellar")]
        case .running(let problems, let warnings, _):
            (problems.isEmpty ? [.ok("the daemon is running and reports no problems")] : [])
                + problems.filter(isNews).map { .problem("the daemon reports: \($0)", "") }
                + warnings.filter(isNews).map { .warning("the daemon reports: \($0)", "") }
        }
    }

    /// The daemon runs the same checks; see ``HostWatch``.
    private func isNews(_ line: String) -> Bool { !hostFindings.contains { line.hasPrefix($0.withoutDetail.text) } }
}
