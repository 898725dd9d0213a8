import StellarTestKit
import Testing

/// Terminals, aliases, DNS settings, groups and the host network, in real containers on two nodes.
@Suite(.requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(10)))
struct ContainerOptionsTests {
    private func app(image: String) -> String {
        let common = #""image": "\#(image)", "stop_grace_period": "100ms", "update": {"min_healthy_time": "0s"}"#
        return """
            {"name": "shop", "services": [
                {"name": "shell", \(common), "node": "node-0", "stdin_open": true, "restart": false,
                 "dns": ["192.0.2.53"], "dns_search": ["corp.example"], "group_add": ["extra", "44"],
                 "mounts": [{"source": "/usr/share", "destination": "/share", "options": ["ro"]}]},
                {"name": "db", \(common), "node": "node-1", "tty": true, "aliases": ["DB.main"], "ports": ["3000"],
                 "health_check": {"command": ["nc", "DB.main", "3000", "-e", "true"], "start_interval": "200ms"},
                 "process": {"args": ["sh", "-c", "tty; echo $TERM >&2; exec httpd -f -p 3000 -h /etc"]}},
                {"name": "agent", \(common), "node": "node-1", "network": "host", "aliases": ["my_agent"],
                 "ports": ["8123"], "process": {"args": ["httpd", "-f", "-p", "8123", "-h", "/etc"]}}]}
            """
    }

    @Test func optionsApplyAndSurviveDaemonRestart() async throws {
        try await StellarCluster.with(2, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            let first = cluster.nodes[0]
            let second = cluster.nodes[1]
            try await cluster.form()
            try await cluster.haveRoutes()
            let deploy = try await first.run(
                "deploy",
                "--allow",
                "privileges",
                "-f",
                first.file("shop.json", app(image: image))
            )
            let printed = deploy.output + deploy.errors
            try #require(deploy.status == 0, "\(printed)")
            #expect(printed.contains("shop.shell mounts /usr/share from the host, so it is pinned to node-0"))
            try await eventually("the terminal's output is logged") {
                try await first.sctl("logs", "shop.db").contains(/pts\/0\s[\s\S]*xterm/)
            }
            let groups = try await first.exec("shop.shell.0", "id", "-G").output
            #expect(Set(groups.split(whereSeparator: \.isWhitespace)) == ["0", "44", "2000"])
            try await expectValue(first.exec("shop.shell.0", "cat", "/etc/resolv.conf").output) {
                $0.contains("corp.example")
            }
            try await expectStatus(second.inside("curl", "-sf", "--noproxy", "*", "http://127.0.0.1:8123/group"), 0)
            try await expectEmpty(first.lookUp("db.main"), "only the app's containers resolve its aliases")

            for node in cluster.nodes { node.kill() }
            let requests = [
                (first, "shell", "db.MAIN:3000"), (first, "shell", "my_agent:8123"), (second, "db", "agent:8123"),
                (second, "agent", "DB.main:3000"), (second, "agent", "db:3000"),
            ]
            for (node, client, server) in requests {
                try await eventually("\(client) reaches \(server)") {
                    let response = try await node.exec("shop.\(client).0", "wget", "-qO-", "http://\(server)/group")
                    return response.output.contains("nogroup")
                }
            }
            _ = try await first.inside(
                "iptables",
                "-I",
                "FORWARD",
                "-i",
                first.bridge,
                "-d",
                "192.0.2.53",
                "-j",
                "REJECT"
            )
            _ = try await first.inside("ip", "route", "add", "192.0.2.53", "dev", "lo")
            _ = try await first.exec("shop.shell.0", "nslookup", "-type=a", "www.example.org")
            let counters = try await first.inside("iptables-save", "-c").output
            #expect(counters.contains(/\[[1-9]\d*:\d+\] -A FORWARD -d 192.0.2.53/), "the container queries its server")

            for node in cluster.nodes { try await node.start() }
            try await cluster.seeEachOther()
            try await first.sctl("exec", "shop.shell", "--", "true")
            try await first.sctl("apps", "delete", "shop")
            try await eventually("the host container's rules are removed") {
                try await second.inside("iptables-save").output.contains("-host") ? nil : true
            }
        }
    }
}
