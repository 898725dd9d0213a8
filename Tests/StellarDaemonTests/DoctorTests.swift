import Testing

@testable import StellarDaemon

struct DoctorTests {
    /// A host that passes all checks.
    private var healthy: Examination {
        var host = Examination()
        host.attempts = [.init(what: "overlayfs", remedy: "another kernel")]
        host.programs = [.init(name: "runc", remedy: "apt-get install runc", isThere: true)]
        host.controllers = ["cpu", "io", "memory", "pids"]
        host.containerd = .version("1.6.20~ds1")
        host.runcVersion = "1.2.8"
        host.space = [.init(path: "/var/lib/stellar", bytes: 10 << 30)]
        host.link = .init(interface: "eth0", packetBytes: 1500)
        return host
    }

    @Test func healthyHostPassesAllChecks() {
        #expect(
            healthy.findings.allSatisfy { [.ok, .note].contains($0.grade) && $0.remedy.isEmpty },
            "\(healthy.findings)"
        )
    }

    @Test func reportsEachFaultWithFix() {
        let faults: [(Finding.Grade, String, (inout Examination) -> Void)] = [
            (.problem, "cannot use overlayfs: unknown", { $0.attempts[0].error = "unknown" }),
            (.problem, "runc is not installed", { $0.programs[0].isThere = false }),
            (
                .warning, "runc is not installed",
                { ($0.programs[0].isThere, $0.programs[0].isOptional) = (false, true) }
            ),
            (.warning, "cgroup v1", { $0.controllers = nil }),
            (.problem, "missing: memory", { $0.controllers = ["cpu", "pids"] }),
            (.problem, "containerd v1.5.9 is too old", { $0.containerd = .version("v1.5.9") }),
            (.problem, "containerd does not respond", { $0.containerd = .failed("containerd does not respond") }),
            (.warning, "has 100 MiB free", { $0.space[0].bytes = 100 << 20 }),
            (.warning, "MTU of 1000 bytes", { $0.link?.packetBytes = 1000 }),
            (.warning, "clock is not", { $0.isClockSynchronized = false }),
            (.warning, "cannot check whether the clock", { $0.isClockSynchronized = nil }),
            (.warning, "CVE-2024-21626", { $0.runcVersion = "1.1.5+ds1" }),
            (.warning, "escapes: CVE-2025-31133", { $0.runcVersion = "1.3.2" }),
            (.warning, "without an AppArmor profile", { $0.hasAppArmorProfile = false }),
            (.warning, "iptables-legacy", { $0.hasBothFirewalls = true }),
            (.problem, "their sandbox fails", { $0.sandboxFailure = "denied" }),
            (
                .problem, "port 7946, needed for gossip, is in use by serf",
                { $0.heldPorts = [.init(port: 7946, use: "gossip", holder: "serf", flag: "--bind-port")] }
            ),
            (.problem, "does not respond: late", { $0.daemon = .silent("late") }),
        ]
        for (grade, words, fault) in faults {
            var host = healthy
            fault(&host)
            let wrong = host.findings.filter { ![.ok, .note].contains($0.grade) }
            #expect(wrong.count == 1 && wrong[0].grade == grade, "\(words): \(wrong)")
            #expect(wrong.allSatisfy { $0.text.contains(words) && !$0.remedy.isEmpty }, "\(words): \(wrong)")
        }
    }

    @Test func problemsThatTheDaemonReportsAreShown() {
        var host = healthy
        host.daemon = .running(problems: ["the clock of ctr-02 is 10 s ahead"])
        #expect(host.findings.last?.text == "the daemon reports: the clock of ctr-02 is 10 s ahead")
        host.daemon = .running(problems: [])
        #expect(host.findings.allSatisfy { [.ok, .note].contains($0.grade) })
        // Without root, the checks cannot run.
        host.isRoot = false
        #expect(host.findings.map(\.grade) == [.problem])
    }
}
