import FoundationEssentials
import StellarCore
import StellarTestKit
import Testing

/// `apps create` accepts the output of `apps inspect` and recreates an identical app (defect D18 in the original
/// Stellar).
@Suite(.tags(.full), .requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(10)))
struct RoundTripTests {
    /// An app file that sets every field to a non-default value.
    private static func app(_ image: String, _ directory: String) -> String {
        """
        {"name": "round", "labels": ["env=prod", "region=us-east"], "services": [
            {"name": "web", "image": "\(image)", "runtime": "io.containerd.runc.v2", "snapshotter": "overlayfs",
             "process": {"user": "1000:1000", "args": ["httpd", "-f", "-p", "8080", "-h", "/etc"],
                         "env": ["A=1", "B=x=y"], "workdir": "/tmp"},
             "labels": ["tier=front", "quote=\\"<&+>"], "replicas": 2,
             "mounts": [{"type": "bind", "source": "\(directory)/volume", "destination": "/data",
                         "options": ["rbind", "ro"], "create": true}],
             "endpoints": [
                {"service": "plain", "protocol": "tcp", "port": 80},
                {"service": "names", "protocol": "udp", "port": 5353},
                {"service": "site", "protocol": "http", "host": "example.org", "port": 8080,
                 "config": {"tls": true, "timeouts": "30s", "proxy_try_duration": "1m30s", "proxy_fail_timeout": "250ms",
                            "limits": "10", "proxy_upstream_headers": {"X-A": "b"}}}],
             "resources": {"cpu": "500m", "memory": "64MiB", "pids": 50},
             "restart": {"condition": "on-failure", "max_retries": 5, "delay": "1s", "max_delay": "10s"},
             "health_check": {"type": "http", "port": 8080, "path": "/passwd", "interval": "5s", "timeout": "1s",
                              "start_period": "2s", "retries": 4},
             "read_only": true, "capabilities": {"add": ["NET_ADMIN"], "drop": ["MKNOD"]},
             "stop_grace_period": "1500ms"},
            {"name": "lone", "image": "\(image)", "network": false, "restart": false, "privileged": true,
             "process": {"uid": 0, "gid": 0, "args": ["sleep", "1000"]}, "stop_grace_period": "200ms"}
        ]}
        """
    }

    @Test(arguments: [["--format", "json"], ["--output", "json"], ["--format", "file"]])
    func inspectedAppsCanBeCreatedAgain(_ flags: [String]) async throws {
        try await TestHost.with { host in
            let image = try await host.push("busybox", .busybox())
            let original = Self.app(image, host.directory)
            try await host.sctl("apps", "create", "-f", host.file("original.json", original))
            let printed = try await host.sctl("apps", "inspect", "round", flags[0], flags[1], "--show-values")
            let containers = try await host.containerd.ctr("containers", "ls", "-q")
            try await host.sctl("apps", "delete", "round")

            try await host.sctl("apps", "create", "-f", host.file("printed.json", printed))
            try await expectEqual(host.containerd.ctr("containers", "ls", "-q"), containers)
            let again = try await host.sctl("apps", "inspect", "round", "--format", "file")
            try expectEqual(AppFile.parse(again), AppFile.parse(original), "\(printed)")
            try await host.sctl("apps", "delete", "round")
        }
    }

    @Test func aProxyThatIsSlowToExitDoesNotBlockTheNextApp() async throws {
        try await TestHost.with { host in
            let file = try host.file("a.json", Self.app(await host.push("busybox", .busybox()), host.directory))
            try await host.sctl("apps", "create", "-f", file)
            let caddy = try String(contentsOfFile: "\(host.stateDirectory)/proxy/caddy.pid", encoding: .utf8)
            try await ChildProcess.check("kill", ["-STOP", String(caddy.prefix(while: \.isNumber))])
            try await host.sctl("apps", "delete", "round")
            try await host.sctl("apps", "create", "-f", file)
        }
    }

    @Test func inspectOmitsADeletedService() async throws {
        try await TestHost.with { host in
            let image = try await host.push("busybox", .busybox())
            try await host.sctl("apps", "create", "-f", host.file("a.json", Self.app(image, host.directory)))
            try await host.sctl("apps", "delete", "round.lone")
            let app = try AppFile.parse(try await host.sctl("apps", "inspect", "round", "--format", "file"))
            #expect(app.services.map(\.name) == ["web"])
            try await host.sctl("apps", "delete", "round")
        }
    }
}
