import FoundationEssentials
import Glibc
import StellarTestKit
import Testing

/// CNI failures during a create. The error must name the plugin and the fix, nothing may be left on the host, and the
/// same create must succeed afterwards.
///
/// Each test injects its faults one after another on a single host, because starting a host is slow. The host must
/// return to its original state after each fault, so that one fault cannot mask another.
@Suite(.tags(.full), .requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(20)))
struct CNIFaultTests {
    /// A directory of shell scripts that wrap the real plugins, so that a test can inject failures.
    private struct Plugins {
        let directory: String
        /// The distribution's plugin directory.
        let real: String

        init(in host: TestHost) throws {
            directory = "\(host.directory)/cni"
            real = try #require(
                ["/usr/lib/cni", "/opt/cni/bin"].first { access("\($0)/bridge", X_OK) == 0 }
            )
            try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: true)
            try restore("bridge")
            try restore("loopback")
        }

        /// Restores a plugin's normal behaviour.
        func restore(_ name: String) throws {
            try write(name, "exec \(real)/\(name)")
        }

        /// Makes `bridge` run these shell lines for one CNI command. Other commands are unaffected.
        func spoil(_ lines: String, of command: String = "ADD") throws {
            try write("bridge", "if [ \"$CNI_COMMAND\" = \(command) ]; then\n\(lines)\nfi\nexec \(real)/bridge")
        }

        func remove(_ name: String) throws {
            try FileManager.default.removeItem(atPath: "\(directory)/\(name)")
        }

        /// Replaces the file atomically, because a shell may be reading the old one.
        private func write(_ name: String, _ lines: String) throws {
            let path = "\(directory)/\(name)"
            try TemporaryDirectory.write("#!/bin/sh\n\(lines)\n".utf8, to: path + ".new")
            chmod(path + ".new", 0o755)
            rename(path + ".new", path)
        }
    }

    private static func app(_ image: String) -> String {
        """
        {"name": "net", "services": [
            {"name": "main", "image": "\(image)", "network": true, "replicas": 1,
             "process": {"args": ["sleep", "100000"]}, "stop_grace_period": "10ms"}
        ]}
        """
    }

    /// Runs `body` with a host, its plugin wrappers, and an app file with one networked container.
    private func withHost(
        _ body: (_ host: TestHost, _ plugins: Plugins, _ file: String) async throws -> Void
    ) async throws {
        try await TestHost.with(start: false) { host in
            let plugins = try Plugins(in: host)
            host.flags = ["--cni-bin-path", plugins.directory]
            try await host.start()
            let image = try await host.push("busybox", .busybox())
            try await body(host, plugins, host.file("net.json", Self.app(image)))
        }
    }

    /// Expects the create to fail with an error that contains all `parts`, and to leave nothing behind.
    private func expectFailure(
        _ host: TestHost,
        _ file: String,
        naming parts: [String],
        before: String,
        sourceLocation: SourceLocation = #_sourceLocation
    ) async throws {
        let result = try await host.run("apps", "create", "-f", file)
        #expect(result.status != 0, sourceLocation: sourceLocation)
        for part in parts {
            #expect(result.errors.contains(part), "\(part): \(result.errors)", sourceLocation: sourceLocation)
        }
        try await nothingIsLeft(host, before: before)
    }

    private func nothingIsLeft(_ host: TestHost, before: String) async throws {
        var now = ""
        do {
            try await eventually("nothing is left", within: .seconds(60)) {
                now = try await host.leftovers()
                return now == before
            }
        } catch let error as NeverHappened {
            Issue.record("\(error)\nbefore:\n\(before)\nnow:\n\(now)")
        }
    }

    /// Creates the app, which must succeed, and deletes it.
    private func expectSuccess(_ host: TestHost, _ file: String, before: String) async throws {
        try await host.sctl("apps", "create", "-f", file)
        try await host.sctl("apps", "delete", "net")
        try await nothingIsLeft(host, before: before)
    }

    @Test func pluginFailuresAreReportedAndCleanedUp() async throws {
        try await withHost { host, plugins, file in
            let before = try await host.leftovers()
            try await misbehaving(host, plugins, file, before)
            try await missing(host, plugins, file, before)
            try await failingAtDeleteAndCheck(host, plugins, file, before)
            try await namespaceDeletedByHand(host, file, before)
            try await daemonRestart(host, plugins, file, before)
        }
    }

    @Test func hostNetworkFailuresAreReportedAndCleanedUp() async throws {
        try await withHost { host, plugins, file in
            let before = try await host.leftovers()
            try await bridgeOfOthers(host, file, before)
            try await takenPort(host, file, before)
            try await hanging(host, plugins, file, before)
            try await exhaustedSubnet(host, file)
        }
    }

    private func misbehaving(
        _ host: TestHost,
        _ plugins: Plugins,
        _ file: String,
        _ before: String
    ) async throws {
        let bridge = "CNI plugin bridge (\(plugins.directory)/bridge) ADD net.main.0"
        let real = "\(plugins.real)/bridge"
        let faults: [(name: String, lines: String, names: [String])] = [
            (
                "an error of the plugin", #"echo '{"code":11,"msg":"come back later","details":"busy"}'; exit 1"#,
                ["come back later", "busy", "11"]
            ),
            ("no output", "exit 1", ["status 1", "containernetworking-plugins"]),
            (
                "garbage", "echo this is no JSON; exit 0",
                ["this is no JSON", "CNIBinPaths"]
            ),
            ("huge output", "head -c 3000000 /dev/zero; exit 0", ["262144 bytes"]),
            ("another shape", #"echo '{"cniVersion":"1.0.0","ips":"10.0.0.1"}'; exit 0"#, ["CNI result"]),
            ("a list", "echo '[]'; exit 0", ["CNI result"]),
            (
                "a version from the future", #"echo '{"cniVersion":"9.0.0","ips":[]}'; exit 0"#,
                ["CNI result"]
            ),
            (
                "no addresses", "\(real) > /dev/null; echo '{\"cniVersion\":\"1.0.0\"}'; exit 0",
                ["ips"]
            ),
            ("killed before its work", "kill -9 $$", ["signal 9"]),
            ("killed after its work", "\(real) > /dev/null; kill -9 $$", ["signal 9"]),
        ]
        for fault in faults {
            try plugins.spoil(fault.lines)
            let named = fault.name == "no addresses" ? "\(plugins.directory)/bridge" : bridge
            try await expectFailure(host, file, naming: [named] + fault.names, before: before)
        }
        try plugins.restore("bridge")
        try await expectSuccess(host, file, before: before)
    }

    private func missing(
        _ host: TestHost,
        _ plugins: Plugins,
        _ file: String,
        _ before: String
    ) async throws {
        for name in ["bridge", "loopback"] {
            try plugins.remove(name)
            let names = ["CNI plugin \(name)", plugins.directory, "containernetworking-plugins"]
            try await expectFailure(host, file, naming: names, before: before)
            try plugins.restore(name)
        }
        try await expectSuccess(host, file, before: before)
        // The daemon starts even if a plugin is missing, and reports the problem.
        await host.stop()
        try plugins.remove("bridge")
        try await host.start()
        let health = try await host.run("cluster", "health")
        #expect(health.status == 9)
        #expect(health.errors.contains("CNI plugin bridge"), "\(health.errors)")
        try await expectFailure(host, file, naming: ["CNI plugin bridge"], before: before)
        try plugins.restore("bridge")
        try await expectSuccess(host, file, before: before)
        try await expectStatus(host.run("cluster", "health"), 0)
    }

    private func hanging(
        _ host: TestHost,
        _ plugins: Plugins,
        _ file: String,
        _ before: String
    ) async throws {
        await host.stop()
        let patient = host.flags
        host.flags += ["--cni-timeout", "5s"]
        try await host.start()
        // The plugin ignores SIGTERM, and its child holds the output open.
        try plugins.spoil("trap '' TERM; sleep 100000 & wait; sleep 100000")
        let names = ["CNI plugin bridge", "ADD net.main.0", "CNITimeout"]
        try await expectFailure(host, file, naming: names, before: before)
        try plugins.restore("bridge")
        await host.stop()
        host.flags = patient
        try await host.start()
        try await expectSuccess(host, file, before: before)
    }

    /// The plugin waits for the API to stop before it asks for an address. The agent must cancel it first.
    private func daemonRestart(_ host: TestHost, _ plugins: Plugins, _ file: String, _ before: String) async throws {
        let marker = "\(host.directory)/attaching"
        try plugins.spoil("touch \(marker); while [ -e \(host.stateDirectory)/stellar.sock ]; do sleep 0.1; done")
        let arguments = ["--addr", host.address, "apps", "create", "-f", file]
        async let created = ChildProcess.run(BuiltProduct.path("sctl"), arguments)
        try await eventually("the plugin runs") { access(marker, F_OK) == 0 }
        await expectEqual(host.stop(), 0)
        try plugins.restore("bridge")
        try await host.start()
        let result = try await created
        try #require(!result.errors.contains("CNI"), "\(result)")
        try await eventually("the replica runs") {
            try await host.sctl("nameserver", "list").contains("net.main.0.stellar")
        }
        try await host.sctl("apps", "delete", "net")
        try await nothingIsLeft(host, before: before)
    }

    /// If DEL fails, the daemon detaches the container itself. If CHECK fails after a restart, the daemon reattaches
    /// the container.
    private func failingAtDeleteAndCheck(
        _ host: TestHost,
        _ plugins: Plugins,
        _ file: String,
        _ before: String
    ) async throws {
        for lines in ["exit 1", #"echo '{"code":100,"msg":"no"}'; exit 1"#, "echo garbage; exit 7"] {
            try await host.sctl("apps", "create", "-f", file)
            try plugins.spoil(lines, of: "DEL")
            try await expectEqual(host.sctl("apps", "delete", "net"), "net deleted\n")
            try await nothingIsLeft(host, before: before)
            try plugins.restore("bridge")
        }
        #expect(host.tailOfLog(lines: 1000).contains("was removed from the network without it"))

        try plugins.spoil(#"echo '{"code":100,"msg":"not as it was"}'; exit 1"#, of: "CHECK")
        try await host.sctl("apps", "create", "-f", file)
        try await host.sctl("apps", "restart", "net")
        #expect(host.tailOfLog(lines: 1000).contains("not as it was"))
        let address = try await self.address(host)
        try await ChildProcess.check("busybox", ["ping", "-c", "1", "-W", "20", address])
        try await host.sctl("apps", "delete", "net")
        try await nothingIsLeft(host, before: before)
    }

    /// Looks up the container's IP address in the nameserver.
    private func address(_ host: TestHost) async throws -> String {
        let list = try await host.sctl("nameserver", "list")
        let line = try #require(list.split(separator: "\n").first { $0.hasPrefix("net.main.0.stellar") }, "\(list)")
        return try #require(line.split(separator: " ").dropFirst(2).first.map(String.init))
    }

    private func bridgeOfOthers(_ host: TestHost, _ file: String, _ before: String) async throws {
        let gateway = try await ChildProcess.check("ip", ["-4", "-o", "address", "show", "dev", host.bridge])
            .split(separator: " ").dropFirst(3).first.map(String.init)
        let prefix = try #require(gateway?.split(separator: "/").last)
        let foreign = "\(host.subnet.replacing("0.0/16", with: "0.7"))/\(prefix)"
        // Another process changes the bridge's address to a different one in this node's subnet.
        try await ChildProcess.check("ip", ["address", "flush", "dev", host.bridge])
        try await ChildProcess.check("ip", ["address", "add", foreign, "dev", host.bridge])
        let names = [
            "bridge \(host.bridge)", foreign, "ip address del \(foreign) dev \(host.bridge)",
        ]
        try await expectFailure(host, file, naming: names, before: before)
        // A daemon that starts in this state runs, and serves DNS once the address is fixed.
        await host.stop()
        try await host.start()
        try await expectFailure(host, file, naming: names, before: before)
        try await expectStatus(host.run("cluster", "health"), 9)
        try await ChildProcess.check("ip", ["address", "del", foreign, "dev", host.bridge])
        try await expectSuccess(host, file, before: before)
        try await eventually("names are resolved", within: .seconds(60)) {
            try await host.run("cluster", "health").status == 0
        }

        // The bridge is removed, or another interface has its name.
        try await ChildProcess.check("ip", ["link", "delete", host.bridge])
        let peer = "\(host.bridge)p"
        try await ChildProcess.check("ip", ["link", "add", host.bridge, "type", "veth", "peer", "name", peer])
        try await expectFailure(
            host,
            file,
            naming: ["interface \(host.bridge)", "is not a bridge"],
            before: before
        )
        try await ChildProcess.check("ip", ["link", "delete", host.bridge])
        try await expectSuccess(host, file, before: before)
    }

    /// Restarts the daemon with a smaller network: a /19 gives each node a /29, with five addresses for containers.
    private func exhaustedSubnet(_ host: TestHost, _ file: String) async throws {
        await host.stop()
        host.flags += ["--subnet", host.subnet.replacing("/16", with: "/19")]
        try await host.start()
        // The baseline includes the firewall rules for the new subnet.
        let before = try await host.leftovers()
        let one = String(decoding: FileManager.default.contents(atPath: file) ?? Data(), as: UTF8.self)
        let many = try host.file("many.json", one.replacing("\"replicas\": 1", with: "\"replicas\": 6"))
        let names = ["all 5 addresses", "Subnet"]
        try await expectFailure(host, many, naming: names, before: before)
        try await expectSuccess(host, file, before: before)
    }

    /// Deletes the network namespace of a running container by hand.
    private func namespaceDeletedByHand(_ host: TestHost, _ file: String, _ before: String) async throws {
        let path = "\(host.stateDirectory)/ns/net.main.0/net"
        func deleteByHand() async throws {
            try await ChildProcess.check("umount", [path])
            try await ChildProcess.check("rm", [path])
        }
        try await host.sctl("apps", "create", "-f", file)
        try await deleteByHand()
        try await host.sctl("apps", "delete", "net")
        try await nothingIsLeft(host, before: before)

        try await host.sctl("apps", "create", "-f", file)
        try await deleteByHand()
        try await host.sctl("apps", "restart", "net")
        try await ChildProcess.check("busybox", ["ping", "-c", "1", "-W", "20", address(host)])
        try await host.sctl("apps", "delete", "net")
        try await nothingIsLeft(host, before: before)
    }

    /// If port 53 on the gateway address is in use, the daemon reports it, and serves DNS once the port is free.
    private func takenPort(_ host: TestHost, _ file: String, _ before: String) async throws {
        let gateway = host.subnet.replacing("0.0/16", with: "0.1")
        await host.stop()
        // The bridge and its address are still there.
        let squatter = try BackgroundProcess(
            "python3",
            [
                "-c",
                "import socket,time\ns=socket.socket(2,2)\ns.bind(('\(gateway)',53))\nprint('bound',flush=True)\ntime.sleep(100000)",
            ],
            log: "\(host.directory)/squatter.log"
        )
        try await eventually("it holds the port", within: .seconds(60)) {
            FileManager.default.contents(atPath: squatter.log).flatMap { $0.isEmpty ? nil : true }
        }
        try await host.start()
        let health = try await host.run("cluster", "health")
        #expect(health.status == 9)
        #expect(health.errors.contains("\(gateway):53/udp"), "\(health.errors)")
        // The app still runs, and the create warns about the nameserver.
        let created = try await host.run("apps", "create", "-f", file)
        #expect(created.status == 0)
        #expect(created.errors.contains("\(gateway):53/udp"), "\(created.errors)")
        squatter.kill()
        try await eventually("names are resolved", within: .seconds(60)) {
            try await host.run("cluster", "health").status == 0
        }
        let found = try await ChildProcess.check("dig", ["@\(gateway)", "+short", "+time=30", "net.main.0.stellar"])
        try await expectEqual(found, address(host) + "\n")
        try await host.sctl("apps", "delete", "net")
        try await nothingIsLeft(host, before: before)
    }
}
