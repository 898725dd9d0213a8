import StellarTestKit
import Testing

@Suite(.tags(.full), .requires(.root, .netns, .containerd, .cni, .registry, .busybox), .timeLimit(.minutes(10)))
struct IPv6Tests {
    /// Echoes TCP and UDP on port 80, over IPv4 only.
    private static let server = """
        import socket, threading
        address = ('0.0.0.0', 80)
        udp = socket.socket(type=socket.SOCK_DGRAM); udp.bind(address)
        def echo():
            while True: udp.sendto(*udp.recvfrom(9))
        threading.Thread(target=echo).start()
        tcp = socket.create_server(address)
        while True:
            try:
                with tcp.accept()[0] as client: client.send(client.recv(9))
            except OSError: pass
        """

    /// Whether a call from a network namespace connects. With `echoes`, it must also get its data back.
    private func calls(
        _ host: String,
        _ port: Int,
        from namespace: String,
        type: String = "STREAM",
        echoes: Bool = false
    ) async throws -> Bool {
        let script = """
            import socket
            s = socket.socket(socket.AF_INET6, socket.SOCK_\(type)); s.settimeout(1); s.connect(('\(host)', \(port)))
            \(echoes ? "s.send(b'x'); assert s.recv(9) == b'x'" : "")
            """
        return try await ChildProcess.run("nsenter", ["--net=\(namespace)", "python3", "-c", script]).status == 0
    }

    @Test func trafficCrossesTheEdgesAndIsolationHolds() async throws {
        try await StellarCluster.with(2, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            let (near, far) = (cluster.nodes[0], cluster.nodes[1])
            func add(_ address: String, to node: StellarCluster.Node) async throws {
                let result = try await node.inside("ip", "address", "add", "\(address)/64", "dev", "eth0", "nodad")
                try #require(result.status == 0)
            }
            for address in ["2001:db8::2", "fd00:ec2::254"] { try await add(address, to: far) }
            try await cluster.form()
            try await cluster.haveRoutes()
            func deploy(_ app: String, _ more: String) async throws -> String {
                let fields = #", "node": "\#(near.name)", "update": {"min_healthy_time": "0s"}, \#(more)"#
                try await near.sctl(
                    "deploy",
                    "-f",
                    near.file("app.json", shellApp(app, image, "httpd -f -p 81", fields))
                )
                return "\(near.stateDirectory)/ns/\(app).main.0/net"
            }
            let mesh = #"{"port": "8080:80", "mode": "mesh"}, {"port": "8080:80/udp", "mode": "mesh"}"#
            let web = try await deploy("web", #""ports": [\#(mesh), "127.0.0.1:8081:81", "0.0.0.0:8082:81"]"#)
            // This host gets IPv6 while a container is already running.
            try await add("2001:db8::1", to: near)
            _ = try await near.inside("ip", "-6", "route", "add", "default", "via", "2001:db8::2")
            let other = try await deploy("other", #""networks": ["own"]"#)
            let closed = try await deploy("closed", #""networks": [{"name": "own", "internal": true}]"#)

            let (nearHost, farHost) = ("/run/netns/\(near.namespace)", "/run/netns/\(far.namespace)")
            let inner = try BackgroundProcess(
                "nsenter",
                ["--net=\(web)", "python3", "-c", Self.server],
                log: "\(near.directory)/echo.log"
            )
            defer { _ = inner.kill() }
            let outer = try BackgroundProcess(
                "nsenter",
                ["--net=\(farHost)", "busybox", "httpd", "-f", "-p", "81"],
                log: "\(far.directory)/httpd.log"
            )
            defer { _ = outer.kill() }

            for (host, client) in [("2001:db8::1", farHost), ("2001:db8::2", web), ("2001:db8::2", other)] {
                for type in ["STREAM", "DGRAM"] {
                    try await eventually("\(host) answers \(client) over \(type)") {
                        try await calls(host, 8080, from: client, type: type, echoes: true)
                    }
                }
            }
            #expect(try await !calls("2001:db8::1", 8081, from: farHost))
            let overIPv4 = try await far.inside("curl", "-sSm", "5", "\(near.address):8082")
            #expect(overIPv4.status == 0, "\(overIPv4)")
            try await expectEqual(calls("2001:db8::1", 8082, from: farHost), false)

            let webAddress = "fd73:9c4e:51a7::\(try await near.address(of: "web.main.0"))"
            let denied = [
                ("fd00:ec2::254", 81, web), (webAddress, 81, other), ("2001:db8::2", 81, closed),
                ("2001:db8::1", 8080, closed),
            ]
            for (host, port, client) in denied {
                try await eventually("the node reaches \(host) on port \(port)") {
                    try await calls(host, port, from: nearHost)
                }
                #expect(try await !calls(host, port, from: client), "\(host), port \(port)")
            }
            for host in ["2001:db8::1", "2001:db8::2"] {
                try await eventually("the API at \(host) is blocked") {
                    try await calls(host, 9000, from: web) ? nil : true
                }
            }
        }
    }
}
