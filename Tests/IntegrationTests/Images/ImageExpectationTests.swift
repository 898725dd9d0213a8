import FoundationEssentials
import StellarTestKit
import Testing

/// Behaviour that popular images rely on: databases, web servers that drop root, and entrypoints that edit files.
@Suite(.tags(.full), .requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(10)))
struct ImageExpectationTests {
    /// Runs a script as a service, and returns what it printed before `end`.
    private func output(
        _ host: TestHost,
        _ image: String,
        _ script: String,
        _ process: String = ""
    ) async throws
        -> [String]
    {
        let text = """
            {"name": "probe", "services": [{"name": "main", "image": "\(image)", "stop_grace_period": "100ms", "network": true,
                "process": {"args": ["sh", "-c", "\(script); echo end; exec sleep 1000"]\(process)}}]}
            """
        // The new container continues the log of an earlier probe.
        let earlier = try await host.run("logs", "probe.main.0").output
        try await host.sctl("apps", "create", "-f", host.file("probe.json", text))
        let lines = try await eventually("the script is done") { () -> [String]? in
            let text = try await host.sctl("logs", "probe.main.0").dropFirst(earlier.count)
            return text.contains("end\n") ? text.split(separator: "\n").dropLast().map(String.init) : nil
        }
        try await host.sctl("apps", "delete", "probe")
        return lines
    }

    @Test func nonRootServerBindsPort80AndResolvesOwnName() async throws {
        try await TestHost.with { host in
            var builder = try await ImageBuilder.busybox(
                further: [
                    [
                        .init("run/mysqld/socket-goes-here", .text("")),
                        .init("srv/index.html", .text("page"), mode: 0o644),
                    ]
                ]
            )
            // A UID without a user name, as in the unprivileged nginx image.
            builder.user = "101"
            let image = try await host.push("web", builder)
            let script =
                "id -u; ls /run/mysqld; ulimit -Sn; ulimit -Hn; cat /etc/hostname; httpd -p 80 -h /srv; "
                + "wget -q -O - http://$HOSTNAME/index.html; echo; cat /proc/self/oom_score_adj"
            let lines = try await output(host, image, script)
            let own = try String(contentsOf: URL(filePath: "/proc/self/oom_score_adj"), encoding: .utf8)
            let score = max(Int(own.filter { $0.isNumber || $0 == "-" }) ?? 0, 0)
            // Without CAP_SYS_RESOURCE, the open file limit cannot exceed the daemon's.
            #expect(lines.count == 7 && Int(lines[3]) ?? 0 > 4096)
            let others = lines.enumerated().filter { $0.offset != 3 }.map(\.element)
            #expect(others == ["101", "socket-goes-here", "1024", "probe.main.0", "page", "\(score)"])
            // The app file overrides the image.
            try await expectEqual(output(host, image, "id -u", #", "uid": 0"#), ["0"])
        }
    }

    @Test func containerHasItsOwnHostsFile() async throws {
        try await TestHost.with { host in
            let image = try await host.push("busybox", .busybox())
            let script = "echo 10.1.2.3 legacy >> /etc/hosts; grep -c legacy /etc/hosts; grep search /etc/resolv.conf"
            try await expectEqual(output(host, image, script), ["1", "search ."])
            try await expectEqual(output(host, image, "grep -c legacy /etc/hosts"), ["0"])
        }
    }

    @Test func serviceOptionsApplyToContainer() async throws {
        try await TestHost.with { host in
            let image = try await host.push("busybox", .busybox())
            let output = "\(host.directory)/output"
            let script = """
                trap 'echo USR1 >> /out/signals; exit' USR1
                { cat /proc/1/comm; hostname; cat /etc/hostname; grep -cE '10.0.0.5 ldap| db ' /etc/hosts; ulimit -Sn; ulimit -Hn; cat /proc/sys/net/core/somaxconn
                df -k /dev/shm | awk 'END { print $2 }'; echo lost > /dev/hole && stat -c %F /dev/hole; echo end; } > /out/seen 2>&1
                while :; do sleep 0.1; done
                """
            let text = """
                {"name": "probe", "services": [{
                    "name": "main", "image": "\(image)", "network": true, "init": true, "hostname": "db",
                    "extra_hosts": ["ldap=10.0.0.5"], "ulimits": {"nofile": {"soft": 300, "hard": 400}}, "shm_size": "8MiB",
                    "sysctls": {"net.core.somaxconn": "1234"}, "devices": ["/dev/null:/dev/hole:rw"], "stop_signal": "SIGUSR1",
                    "process": {"entrypoint": ["sh", "-c"], "command": [\(JSONValue.string(script).text)]},
                    "mounts": [{"source": "\(output)", "destination": "/out", "create": true}]
                }]}
                """
            try await host.sctl("apps", "create", "-f", host.file("probe.json", text))
            let seen = try await eventually("the script is done") { () -> [String]? in
                let text = (try? String(contentsOf: URL(filePath: "\(output)/seen"), encoding: .utf8)) ?? ""
                return text.hasSuffix("end\n") ? text.split(separator: "\n").dropLast().map(String.init) : nil
            }
            #expect(seen == ["docker-init", "db", "db", "2", "300", "400", "1234", "8192", "character special file"])
            try await host.sctl("apps", "delete", "probe")
            try expectEqual(String(contentsOf: URL(filePath: "\(output)/signals"), encoding: .utf8), "USR1\n")
        }
    }

    @Test func mediaServerBehindAVPN() async throws {
        try await TestHost.with { host in
            var builder = try await ImageBuilder.busybox()
            builder.user = "app"
            let image = try await host.push("media", builder)
            let vendor = "test\(UInt32.random(in: 0...UInt32.max)).example"
            try FileManager.default.createDirectory(atPath: "/var/run/cdi", withIntermediateDirectories: true)
            defer { try? FileManager.default.removeItem(atPath: "/var/run/cdi/\(vendor).yaml") }
            func installDriver(_ version: String) async throws {
                let library = try host.file(version, version)
                try await ChildProcess.check("chmod", ["a+r", library])
                try """
                kind: \(vendor)/gpu
                devices: [{name: all, containerEdits: {deviceNodes: [{path: /dev/gpu0, hostPath: /dev/net/tun}]}}]
                containerEdits:
                  env: [DRIVER=\(version)]
                  mounts: [{hostPath: \(library), containerPath: /driver, options: [ro, bind]}]
                  hooks: [{hookName: createContainer, path: /bin/sh, args: [sh, -c, ": > \(host.directory)/hook"]}]
                """.write(toFile: "/var/run/cdi/\(vendor).yaml", atomically: true, encoding: .utf8)
            }
            func shell(_ service: String, _ script: String) async throws -> String {
                try await host.sctl("exec", "media.\(service)", "--", "sh", "-ec", script)
            }
            try await installDriver("v1")
            _ = try host.file("key", "hidden")
            try await host.sctl(
                "deploy",
                "--allow",
                "privileges",
                "-f",
                host.file("compose.yaml", Self.mediaProject(image: image, vendor: vendor))
            )
            let look =
                ": < /dev/gpu0; test ! -r /root-key; echo $DRIVER $(cat /driver) $(cat /run/secrets/key) /dev/dri/*"
            try await expectEqual(shell("app", "touch /tmp/kept; " + look), "v1 v1 hidden /dev/dri/tun\n")
            #expect(FileManager.default.fileExists(atPath: "\(host.directory)/hook"))

            try await installDriver("v2")
            try FileManager.default.removeItem(atPath: "\(host.directory)/v1")
            for (starts, target) in [(2, nil), (3, "media.vpn"), (4, "media")] as [(Int, String?)] {
                if let target {
                    try await host.sctl("restart", target)
                } else {
                    _ = try? await shell("vpn", "killall sleep")
                }
                try await eventually("the sidecar is in the VPN's new network") {
                    let script = "ping -c 1 127.0.0.1 > /dev/null; wget -q -O - 127.0.0.1/kept; wc -l < /starts"
                    return (try? await shell("vpn", script)) == "\(starts)\n"
                }
            }
            try await expectEqual(shell("app", look), "v2 v2 hidden /dev/dri/tun\n")
        }
    }

    /// The VPN fails if its route exists, and the sidecar serves nothing if it starts without that route.
    private static func mediaProject(image: String, vendor: String) -> String {
        """
        name: media
        x-common: &common {image: "\(image)", stop_grace_period: 1ms, x-stellar: {update: {min_healthy_time: 0s}}}
        services:
          vpn:
            <<: *common
            user: root
            cap_add: [NET_ADMIN]
            command: sh -ec 'sleep 0.5; ip route add blackhole 192.0.2.0/24; echo >> /starts; sleep 999; true'
            healthcheck: {test: ip route | grep blackhole, interval: 1s}
          app:
            <<: *common
            network_mode: service:vpn
            depends_on: {vpn: {condition: service_healthy}}
            command: sh -c 'ip route | grep blackhole && httpd -h /tmp; sleep 999'
            devices: ["/dev/net/:/dev/dri/", \(vendor)/gpu=all]
            secrets: [{source: key, mode: 0400}, {source: key, target: /root-key, mode: 0400, uid: "0"}]
        secrets: {key: {file: ./key}}
        """
    }

    /// All replicas run the image that the tag named at the last create.
    @Test func repushedTagIsDeployedOnNextCreate() async throws {
        try await TestHost.with { host in
            let image = try await host.push("page", .busybox(further: [[.init("version", .text("one"))]]))
            let text =
                #"{"name": "probe", "services": [{"name": "main", "image": "\#(image)", "replicas": 2, "stop_grace_period":"#
                + #" "100ms", "update": {"min_healthy_time": "0s"}, "#
                + #""process": {"args": ["sh", "-c", "cat /version; echo; exec sleep 1000"]}}]}"#
            let file = try host.file("probe.json", text)
            func versions() async throws -> [String] {
                let lines = try await host.sctl("logs", "-n", "1", "probe").split(separator: "\n")
                return lines.map { String($0.split(separator: " ").last ?? "") }
            }
            try await host.sctl("apps", "create", "-f", file)
            try await eventually("both print their version") { try await versions() == ["one", "one"] }
            _ = try await host.push("page", .busybox(further: [[.init("version", .text("two"))]]))
            try await host.sctl("apps", "scale", "probe.main", "1")
            try await host.sctl("apps", "scale", "probe.main", "2")
            try await eventually("a scale does not change the image") {
                try await versions() == ["one", "one"]
            }
            try await host.sctl("apps", "create", "-f", file)
            try await eventually("both have the new image") { try await versions() == ["two", "two"] }
        }
    }

    @Test func missingMountFileIsNotCreatedAsDirectory() async throws {
        try await TestHost.with { host in
            let image = try await host.push("busybox", .busybox())
            let source = "\(host.directory)/passwd"
            let text = """
                {"name": "probe", "services": [{"name": "main", "image": "\(image)", "process": {"args": ["sleep", "9"]},
                    "mounts": [{"source": "\(source)", "destination": "/etc/passwd"}]}]}
                """
            let result = try await host.run("apps", "create", "-f", host.file("probe.json", text))
            #expect(result.status != 0 && result.errors.contains("this node has no \(source)"), "\(result.errors)")
            #expect(!FileManager.default.fileExists(atPath: source))
        }
    }
}
