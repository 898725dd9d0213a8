import StellarTestKit
import Testing

/// Everyday operator commands and their failures, with the real binaries.
@Suite(.tags(.full), .requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(20)))
struct OperationsTests {
    @Test func daemonRestartLeavesContainersRunning() async throws {
        try await TestHost.with { host in
            let image = try await host.push("busybox", .busybox())
            try await host.sctl("apps", "create", "-f", host.file("a.json", shellApp("calm", image, "sleep 1000")))
            let before = try await host.pid("calm.main.0")
            await expectEqual(host.stop(), 0)
            try await expectEqual(host.pid("calm.main.0"), before)
            try await host.start()
            host.kill()
            try await host.start()
            try await expectEqual(host.pid("calm.main.0"), before)
            #expect(!before.isEmpty)
            try await eventually("the daemon knows it") {
                try await host.runs("calm")
            }
            try await host.sctl("apps", "delete", "calm")
        }
    }

    @Test func daemonDropsUnneededCapabilities() async throws {
        try await TestHost.with { host in
            let pid = try #require(host.daemon?.pid)
            let status = try await ChildProcess.check("cat", ["/proc/\(pid)/status"]).split(separator: "\n")
            func value(_ name: String) -> Substring? {
                status.first { $0.hasPrefix("\(name):") }?.split(separator: "\t").last
            }
            #expect(value("NoNewPrivs") == "1" && value("Seccomp") == "2")
            // CAP_CHOWN, DAC_OVERRIDE, FOWNER, FSETID, KILL, NET_BIND_SERVICE, NET_ADMIN, NET_RAW, SYS_PTRACE, SYS_ADMIN, MKNOD,
            // SETGID, SETUID, SETFCAP. tar needs these to restore all file attributes in a volume.
            for set in ["CapPrm", "CapEff", "CapBnd"] { #expect(value(set) == "00000000882834fb", "\(set)") }
            // Containers keep their capabilities, so an entrypoint that starts as root can switch users.
            let image = try await host.push("busybox", .busybox())
            let script =
                "printf 'root:x:0:0::/:/bin/sh\\\\nold:x:7:7::/:/bin/sh\\\\n' > /etc/passwd; su old -c id && sleep 1000"
            try await host.sctl("apps", "create", "-f", host.file("a.json", shellApp("user", image, script)))
            try await eventually("the process is another user's") {
                try await host.sctl("logs", "user").contains("uid=7")
            }
            try await host.sctl("apps", "delete", "user")
        }
    }

    @Test func exitedServiceIsRestarted() async throws {
        try await TestHost.with { host in
            let image = try await host.push("busybox", .busybox())
            try await host.sctl("apps", "create", "-f", host.file("a.json", shellApp("back", image, "sleep 1000")))
            let first = try await host.pid("back.main.0")
            try await host.containerd.ctr("tasks", "kill", "-s", "KILL", "back.main.0")
            try await eventually("it is back") {
                let now = try await host.pid("back.main.0")
                return now != first && !now.isEmpty && now != "0"
            }
            try await host.sctl("apps", "delete", "back")
        }
    }

    @Test func failedCreateReportsContainerAndLastOutput() async throws {
        try await TestHost.with { host in
            let image = try await host.push("busybox", .busybox())
            let before = try await host.leftovers()
            let file = try host.file("a.json", shellApp("bad", image, "echo the last words >&2; exit 3"))
            let result = try await host.run("apps", "create", "-f", file)
            #expect(result.status == 9)
            #expect(result.errors.contains("bad.main.0"), "\(result.errors)")
            #expect(result.errors.contains("status 3"), "\(result.errors)")
            #expect(result.errors.contains("the last words"), "\(result.errors)")
            _ = try await host.run("apps", "delete", "bad")
            try await host.isUnchanged(since: before)
        }
    }

    @Test func missingImageIsReportedAndCleanedUp() async throws {
        try await TestHost.with { host in
            let before = try await host.leftovers()
            let missing = "\(host.registry.host)/no/such:1"
            let result = try await host.run(
                "apps",
                "create",
                "-f",
                host.file("a.json", shellApp("none", missing, "true"))
            )
            // Nothing was created, so the exit status identifies the cause.
            #expect(result.status == 4)
            #expect(result.errors.contains(missing), "\(result.errors)")
            _ = try await host.run("apps", "delete", "none")
            try await host.isUnchanged(since: before)
        }
    }

    @Test func concurrentCreatesCreateAppOnce() async throws {
        try await TestHost.with { host in
            let image = try await host.push("busybox", .busybox())
            let file = try host.file("a.json", shellApp("twice", image, "sleep 1000"))
            let address = host.address
            let results = try await withThrowingTaskGroup(of: Int32.self) { group in
                for _ in 1...2 {
                    group.addTask {
                        let sctl = BuiltProduct.path("sctl")
                        return try await ChildProcess.run(sctl, ["--addr", address, "apps", "create", "-f", file])
                            .status
                    }
                }
                return try await group.reduce(into: []) { $0.append($1) }
            }
            #expect(results == [0, 0])
            try await expectEqual(host.containerd.ctr("containers", "ls", "-q"), "twice.main.0\n")
            try await host.sctl("apps", "delete", "twice")
        }
    }

    @Test func processIgnoringSIGTERMIsKilled() async throws {
        try await TestHost.with { host in
            let image = try await host.push("busybox", .busybox())
            let before = try await host.leftovers()
            let file = try host.file("a.json", shellApp("deaf", image, "trap '' TERM; while :; do sleep 1; done"))
            try await host.sctl("apps", "create", "-f", file)
            try await expectEqual(host.sctl("apps", "delete", "deaf"), "deaf deleted\n")
            try await host.isUnchanged(since: before)
        }
    }
}
